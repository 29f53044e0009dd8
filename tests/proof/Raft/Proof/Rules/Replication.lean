import Raft.Proof.Step
/-! # The rules for proposing, acknowledging and committing keep the invariant -/
namespace Raft.Before
variable [Cluster] {s : State} {h : History} {me : Nat} {x : Node} (B : Before s h me x)
include B

/-- §6: a proposal keeps the log's anchor. Only the final configuration needs a new one: the
committed prefix, which contains the joint configuration. -/
theorem anchored_proposal {config} (role : x.role = .leader) (may : MayPropose x config) (data) :
    ∃ anchor, Chosen h anchor ∧ Anchored anchor (x.log ++ [⟨x.term, config, data⟩]) := by
  obtain ⟨anchor, chosen, anchored⟩ := (B.global.branch _ x.log B.node.known_log).anchored
  cases config with
  | none => exact ⟨anchor, chosen, anchored_concat anchored.1 (by simpa using anchored.2)⟩
  | some c =>
    simp only [MayPropose] at may; split at may
    next plain =>
      refine ⟨anchor, chosen, anchored_concat anchored.1 fun p ap pl q quorum => ?_⟩
      exact anchored.2 p ap pl q ⟨by simpa [may] using quorum.1, by simp [plain]⟩
    next joint =>
      obtain ⟨final, own, noLater⟩ := may
      refine ⟨x.committed, (B.node.leader role).counted own,
        anchored_concat (List.take_prefix _ _) fun p cp ⟨rest, split⟩ q quorum => ?_⟩
      have le : x.commit ≤ p.length := B.node.committed_length ▸ cp.length_le
      have same : configOf x.log = configOf p := split ▸ configOf_append _ _ fun e member =>
        noLater e (by rw [← split, List.drop_append_of_le_length le]; simp [member])
      simpa [final, Config.target, ← same, joint] using quorum.1

theorem propose {config data} (role : x.role = .leader) (may : MayPropose x config) :
    Continues h (s.after me { x with log := x.log ++ [⟨x.term, config, data⟩] } []) := by
  have G := B.global
  have L := B.node
  have leading := L.leader role
  have anchored := B.anchored_proposal role may data
  generalize isLog : x.log ++ [⟨x.term, config, data⟩] = log at anchored ⊢
  have term : lastTerm log = x.term := by simp [← isLog]
  have pre : x.log <+: log := isLog ▸ List.prefix_append _ _
  have same : log.take x.commit = x.committed := isLog ▸ List.take_append_of_le_length L.commit.1
  let h' := h.setLead x.term log
  have lead : ∀ t, h'.lead t = if t = x.term then log else h.lead t := fun _ => rfl
  have g : Grows h h' :=
    ⟨id, fun t => by rw [lead]; split <;> simp [leading.log, *], id, Nat.le_refl _, id⟩
  have known : Known h' log := by simp [Known, lead, term]
  have G' : Global h' := {
    branch := fun t p inLead => by
      rw [lead] at inLead; split at inLead
      · subst t
        rcases List.prefix_concat_iff.1 (isLog ▸ inLead) with rfl | old
        · exact isLog ▸ ⟨Nat.le_of_eq term, known, anchored.imp fun _ => And.imp_left g.chosen⟩
        · exact g.branch (G.branch _ p (leading.log ▸ old))
      · exact g.branch (G.branch t p inLead)
    first := G.first.trans (g.lead 0)
    led := fun t positive some => by
      by_cases own : t = x.term
      · exact ⟨me, own ▸ leading.led⟩
      · exact G.led t positive (by simpa [lead, own] using some)
    elected := fun won => g.elected (G.elected won)
    once := G.once
    justified := fun m sent => g.justified (G.justified m sent)
    fits := fun said said' => g.fits (G.fits said said') }
  refine B.update g B.invariant.net G' (fun _ _ _ said => said)
    (by have := @G.one_leader; have := leading.led; grind)
    { known := List.forall_mem_cons.2 ⟨known, fun l past => g.known (L.known l (.tail _ past))⟩
      term := Nat.le_of_eq term
      saved := L.saved
      stored := L.stored.trans pre
      commit := ⟨Nat.le_trans L.commit.1 pre.length_le, by
        simpa only [Node.committed, same] using g.committed L.commit.2⟩
      candidate := by simp [role]
      leader := fun _ => ⟨leading.led, by simp [lead], by
        simpa only [Node.committed, same] using fun own => g.chosen (leading.counted own),
        leading.asked, leading.granted⟩
      alone := L.alone }
    fun f said => g.holds ?_
  have old := B.holds said
  each_fact f old

theorem replicate {index count commit} (role : x.role = .leader) (le : commit ≤ x.commit) :
    Continues h (s.after me x
      [.append x.term me (endOf (x.log.take index)) ((x.log.drop index).take count) commit]) := by
  have L := B.node
  have leading := L.leader role
  refine B.send ⟨leading.led, ⟨_, rfl, ?_⟩, x.log.take commit, ?_, ?_, L.committed_take le⟩
  · rw [leading.log, ← List.take_add]; exact List.take_prefix _ _
  · have := L.commit.1; simp; omega
  · exact leading.log ▸ List.take_prefix _ _

theorem follow {leader} (call : ∃ m ∈ s.net, m.isCall x.term leader) :
    Continues h (s.after me { x with role := .follower, vote := some leader } []) := by
  have led : Led h x.term leader := by
    obtain ⟨m, sent, isCall⟩ := call
    have justified := B.justified sent
    cases m <;> simp [Message.isCall] at isCall <;> exact isCall.1 ▸ isCall.2 ▸ justified.1
  have : ∀ c, Keeps h x.term c (some leader) := fun _ => ⟨leader, rfl, .inr led⟩
  exact B.quiet { B.node with candidate := nofun, leader := nofun } fun f old => by each_fact f old

theorem acknowledge {position : Position}
    (stored : position.term = x.term → x.savedTerm = x.term ∧ Contains x.stored position) :
    Continues h (s.after me x [.ack x.term me position]) := by
  by_cases own : position.term = x.term
  case neg => exact B.send fun same => (own same).elim
  have L := B.node
  have ⟨saved, contains⟩ := stored own
  obtain ⟨q, qs, rfl⟩ := contains.prefix
  refine B.say (fun f => ∃ p, f = .held p ∧ p <+: q ∧ lastTerm p = x.term) L.add (fun _ old => old) ?_ ?_ ?_
  · rintro f ⟨p, rfl, pq, term⟩; exact ⟨by omega, .inl (pq.trans qs)⟩
  · rintro f f' ⟨p, rfl, _, term⟩ (⟨_, holds⟩ | ⟨_, rfl, _⟩)
    · cases f' <;> simp only [Holds] at holds <;> simp only [Fits] <;> grind
    · exact ⟨trivial, trivial⟩
  · exact List.forall_mem_singleton.2 fun _ => ⟨q, rfl, B.global.known L.known_log (qs.trans L.stored),
      fun p pq term => .inr ⟨rfl, p, rfl, pq, term⟩⟩

theorem advanceCommit {index q} (role : x.role = .leader) (higher : x.commit < index)
    (own : Contains x.log ⟨x.term, index⟩) (quorum : Quorum (configOf x.log) q)
    (vouched : ∀ n ∈ q, ∃ m ∈ s.net, m.vouches x.term index n) :
    Continues h (s.after me { x with commit := index } []) := by
  have L := B.node
  have leading := L.leader role
  have pre := List.take_prefix index x.log
  obtain ⟨term, length⟩ := Position.mk.inj own
  obtain ⟨_, chosen, anchored⟩ := (B.global.branch _ _ L.known_log).anchored
  replace chosen : Chosen h (x.log.take index) :=
    .count chosen anchored pre (by rw [term, leading.log]; exact List.prefix_refl _) quorum
      (by simpa only [Vouched, term, length, B.invariant.net] using vouched)
  have g := grows_add h me [] (· = .counted (x.log.take index))
  have L' := g.node L fun _ => rfl
  refine B.say (· = .counted (x.log.take index)) { L' with
      commit := ⟨length ▸ pre.length_le, _, g.chosen chosen, List.prefix_refl _, .inr ⟨me, .inr ⟨rfl, rfl⟩⟩⟩
      leader := fun _ => { L'.leader role with counted := fun _ => g.chosen chosen } }
    (fun f old => by each_fact f old) ?_ ?_ nofun
  · rintro f rfl; exact ⟨term ▸ leading.led, fun _ _ => Nat.le_of_eq length⟩
  · rintro f f' rfl _; cases f' <;> exact ⟨trivial, trivial⟩

end Raft.Before
