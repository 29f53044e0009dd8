import Raft.Proof.Step
/-! # The rules of a witness and of its leader keep the invariant -/
namespace Raft
variable [Cluster] {s : State} {h : History} {me : Nat} {x : Node}

/-- Changing one row concerns only what `Leading` says about that row. -/
theorem Local.setRow (L : Local h me x) {witness} {row : Row} (seqno)
    (asked : x.role = .leader → row.alone ≠ .no → 0 < row.highest)
    (granted : x.role = .leader → row.alone = .granted → h.said witness (.granted x.term row.highest)) :
    Local h me { x.setRow witness row with seqno } :=
  { L with
    leader := fun role =>
      have leading := L.leader role
      { leading with
        asked := fun w => by have := leading.asked w; have := asked role; simp only [Node.setRow]; grind
        granted := fun w => by
          have := leading.granted w; have := granted role; simp only [Node.setRow]; grind } }

/-- `each_fact`, for a move that changes a row. -/
macro "each_fact_of_row " f:ident old:ident : tactic =>
  `(tactic| cases $f:ident <;>
    first | exact $old | (simp only [Holds, Row.Covers, Node.setRow] at $old:ident ⊢; grind))

namespace Before
variable (B : Before s h me x)
include B

theorem askAlone {witness index} (higher : (x.rows witness).highest < index) :
    Continues h (s.after me
      (x.setRow witness { x.rows witness with alone := .asked (x.seqno + 1), highest := index }) []) :=
  B.quiet (B.node.setRow x.seqno (fun _ _ => Nat.zero_lt_of_lt higher) nofun)
    fun f old => by each_fact_of_row f old

theorem stopAlone {witness} :
    Continues h (s.after me (x.setRow witness { x.rows witness with alone := .no }) []) :=
  B.quiet (B.node.setRow x.seqno (by simp) nofun) fun f old => by each_fact_of_row f old

theorem callWitness {witness seqno index alone} (role : x.role = .leader)
    (may : (x.rows witness).MaySend index alone) :
    Continues h (s.after me
      { x.setRow witness { x.rows witness with highest := max (x.rows witness).highest index } with
        seqno := max x.seqno seqno }
      [.mark x.term me witness seqno index alone]) := by
  have leading := B.node.leader role
  have led := leading.led
  have asked := leading.asked witness
  have granted := leading.granted witness
  unfold Row.MaySend at may
  refine B.say (· = .called x.term witness seqno index alone) (B.node.setRow _ (by grind) (by grind)).add
    (fun f old => by each_fact_of_row f old) ?_ ?_
    (List.forall_mem_singleton.2 ⟨led, .inr ⟨rfl, rfl⟩⟩)
  · rintro f rfl; simp only [Holds, Row.Covers, Node.setRow]; grind
  · rintro f f' rfl (⟨_, holds⟩ | rfl)
    · cases f' <;> cases alone <;> simp only [Holds] at holds <;> simp only [Fits] <;> grind
    · exact ⟨trivial, trivial⟩

theorem storeMark {leader seqno index alone} (call : .mark x.term leader me seqno index alone ∈ s.net)
    (rises : x.mark.le ⟨x.term, index⟩) :
    Continues h (s.after me
      { x with mark := ⟨x.term, index⟩, alone := if alone then some leader else none } []) := by
  have ⟨led, called⟩ := B.justified call
  refine B.quiet { B.node with leader := fun role => { B.node.leader role with }, alone := by grind }
    fun f old => ?_
  cases f with
  | marked => exact Position.le_trans old rises
  | granted =>
    exact ⟨Position.le_trans old.1 rises, fun ended => ⟨leader, seqno, led, by cases alone <;> simp_all⟩⟩
  | _ => exact old

theorem answerMark {leader seqno index alone} (call : .mark x.term leader me seqno index alone ∈ s.net)
    (term : x.mark.term = x.term) (stored : index ≤ x.mark.index) :
    Continues h (s.after me x
      [if x.alone = none then .marked x.term me x.mark.index else .granted x.term me seqno]) := by
  have ⟨led, called⟩ := B.justified call
  have saved := B.node.saved
  refine B.say (· = if x.alone = none then .marked x.term x.mark.index else .granted x.term index)
    B.node.add (fun _ old => old) ?_ ?_ (List.forall_mem_singleton.2 ?_)
  · rintro f rfl; split <;> simp [Holds, Position.le, *]
  · rintro f f' rfl (⟨_, holds⟩ | rfl) <;> split
    iterate 2 cases f' <;> simp only [Holds] at holds <;> simp only [Fits] <;> grind
    all_goals exact ⟨trivial, trivial⟩
  · split
    · exact .inr ⟨rfl, rfl⟩
    · exact ⟨leader, index, alone, led, .inl called, .inr ⟨rfl, rfl⟩⟩

theorem takeGrant {witness since seqno} (role : x.role = .leader)
    (asked : (x.rows witness).alone = .asked since) (reply : .granted x.term witness seqno ∈ s.net)
    (later : since ≤ seqno) :
    Continues h (s.after me (x.setRow witness { x.rows witness with alone := .granted }) []) := by
  have leading := B.node.leader role
  obtain ⟨l, index, alone, led, called, granted⟩ := B.justified reply
  cases B.global.one_leader led leading.led
  -- The call that the witness has answered is the open request.
  have request : index = (x.rows witness).highest := ((B.holds called).2 role rfl).2.2.2 since asked later
  exact B.quiet
    (B.node.setRow x.seqno (fun _ _ => leading.asked witness (by simp [asked])) fun _ _ => request ▸ granted)
    fun f old => by each_fact_of_row f old

theorem credit {witness index} (role : x.role = .leader) (granted : (x.rows witness).alone = .granted)
    (stored : .ack x.term me ⟨x.term, index⟩ ∈ s.net) :
    Continues h (s.after me
      (x.setRow witness { x.rows witness with counted := max (x.rows witness).counted index })
      [.credit x.term witness index]) := by
  have leading := B.node.leader role
  have led := leading.led
  have positive := leading.asked witness (by simp [granted])
  have said := leading.granted witness granted
  refine B.say (· = .credited x.term witness (x.rows witness).highest index)
    (B.node.setRow x.seqno (fun _ _ => by exact positive) fun _ _ => by exact said).add
    (fun f old => by each_fact_of_row f old) ?_ ?_
    (List.forall_mem_singleton.2
      ⟨me, _, led, .inr ⟨rfl, rfl⟩, .inl said, .tail _ (B.invariant.net ▸ stored)⟩)
  · rintro f rfl; simp only [Holds, Node.setRow]; grind
  · rintro f f' rfl (⟨_, holds⟩ | rfl)
    · cases f' with
      | called _ _ _ _ alone =>
        cases alone <;> simp only [Holds, Row.Covers] at holds <;> simp only [Fits] <;> grind
      | _ => exact ⟨trivial, trivial⟩
    · exact ⟨trivial, trivial⟩

theorem endGrant {witness index} (reply : .marked x.term witness index ∈ s.net)
    (covers : (x.rows witness).counted ≤ index) :
    Continues h (s.after me (x.setRow witness { x.rows witness with counted := 0 }) []) := by
  have marked : ∀ i, i ≤ (x.rows witness).counted → Marked h x.term witness i := fun i le =>
    ⟨index, Nat.le_trans le covers, B.justified reply⟩
  exact B.quiet
    (B.node.setRow x.seqno (fun role => (B.node.leader role).asked witness)
      fun role => (B.node.leader role).granted witness)
    fun f old => by each_fact_of_row f old

end Before
end Raft
