import Raft.Proof.Step
/-! # The rules for terms and elections keep the invariant -/
namespace Raft.Before
variable [Cluster] {s : State} {h : History} {me : Nat} {x : Node} (B : Before s h me x)
include B

theorem bootstrap (role : x.role = .follower) (empty : x.log = []) :
    Continues h (s.after me { x with log := [firstEntry] } []) := by
  have L := B.node
  have zero : x.commit = 0 := by simpa [empty] using L.commit.1
  refine B.quiet { L with
      known := List.forall_mem_cons.2 ⟨B.global.first, fun l past => L.known l (.tail _ past)⟩
      term := Nat.zero_le _
      stored := (empty ▸ L.stored).trans List.nil_prefix
      commit := by simpa [Node.committed, zero] using L.commit.2
      candidate := by simp [role]
      leader := by simp [role] }
    fun f old => by each_fact f old

theorem newTerm {term} (higher : x.term < term) :
    Continues h (s.after me { x with term, vote := none, role := .follower } []) := by
  have L := B.node
  have saved := L.saved
  exact B.quiet { L with
      term := Nat.le_trans L.term (Nat.le_of_lt higher)
      saved := Nat.le_trans saved (Nat.le_of_lt higher)
      candidate := nofun
      leader := nofun }
    fun f old => by each_fact f old

theorem stepDown : Continues h (s.after me { x with role := .follower } []) :=
  B.quiet { B.node with candidate := nofun, leader := nofun } fun f old => by each_fact f old

theorem campaign :
    Continues h (s.after me { x with term := x.term + 1, vote := some me, role := .candidate } []) := by
  have L := B.node
  have saved := L.saved
  exact B.quiet { L with
      term := Nat.le_succ_of_le L.term
      saved := Nat.le_succ_of_le saved
      candidate := fun _ => Nat.lt_succ_of_le L.term
      leader := nofun }
    fun f old => by each_fact f old

theorem requestVotes (saved : x.savedTerm = x.term) :
    Continues h (s.after me x [.voteRequest x.term me (endOf x.log)]) := by
  have L := B.node
  refine B.say (· = .requested x.term (endOf x.log) h.now) L.add (fun _ old => old)
    (by simp [Holds, saved]) ?_ ?_
  · rintro f f' rfl (⟨_, holds⟩ | rfl)
    · cases f' with
      | held p =>
        exact ⟨fun _ => holds.2.imp_left fun stored => B.global.end_le L.known_log (stored.trans L.stored),
          trivial⟩
      | _ => exact ⟨trivial, trivial⟩
    · exact ⟨trivial, trivial⟩
  · exact List.forall_mem_singleton.2 ⟨h.now, Nat.le_refl _, .inr ⟨rfl, rfl⟩⟩

theorem chooseVote {candidate} (free : x.vote = none) :
    Continues h (s.after me { x with vote := some candidate } []) :=
  B.quiet { B.node with leader := fun role => { B.node.leader role with } } fun f old => by
    cases f <;> first | exact old | (simp only [Holds, Keeps] at old ⊢; grind)

theorem sendVote {candidate last} (request : .voteRequest x.term candidate last ∈ s.net)
    (savedTerm : x.savedTerm = x.term) (savedVote : x.savedVote = some candidate)
    (vote : x.vote = some candidate) (upToDate : (endOf x.log).le last) (mark : x.mark.le last)
    (alone : x.alone = none ∨ x.alone = some candidate ∨ x.mark.term < last.term) :
    Continues h (s.after me x [.vote x.term me candidate]) := by
  have G := B.global
  have L := B.node
  refine B.say (· = .voted x.term candidate last h.now) L.add (fun _ old => old)
    (by simp [Holds, Keeps, *]) ?_ ?_
  · rintro f f' rfl (⟨_, holds⟩ | rfl)
    · cases f' with
      | held p =>
        refine ⟨fun _ => holds.2.imp_left fun stored => ?_, trivial⟩
        exact Position.le_trans (G.end_le L.known_log (stored.trans L.stored)) upToDate
      | voted =>
        have := @G.led_before
        simp only [Holds, Keeps] at holds; simp only [Fits]; grind
      | marked => exact ⟨fun _ => Position.le_trans holds mark, trivial⟩
      | granted t i =>
        refine ⟨fun _ => Classical.or_iff_not_imp_left.2 fun notLater => ?_, trivial⟩
        simp only [Holds, Position.le] at holds mark ⊢
        obtain rfl : t = x.mark.term := by omega
        rcases alone with ended | same | later
        · exact .inr ⟨_, holds.2 ended, by omega, mark⟩
        · exact .inl (L.alone _ same)
        · omega
      | _ => exact ⟨trivial, trivial⟩
    · simp [Fits]
  · obtain ⟨v, le, requested⟩ := B.justified request
    exact List.forall_mem_singleton.2
      ⟨last, ⟨h.now, Nat.le_refl _, .inr ⟨rfl, rfl⟩⟩, v, le, .inl requested⟩

/-- The votes for a candidate were given for the log that it has now, in a term that it has saved. -/
theorem voted {n} (role : x.role = .candidate) (vote : .vote x.term n me ∈ s.net) :
    Voted h n x.term me (endOf x.log) h.now ∧ x.term ≤ x.savedTerm := by
  obtain ⟨last, voted⟩ := B.justified vote
  have ⟨_, _, requested⟩ := voted.2
  have ⟨saved, same⟩ := B.holds requested
  exact ⟨same role rfl ▸ voted, saved⟩

theorem win {q} (role : x.role = .candidate) (quorum : Quorum (configOf x.log) q)
    (votes : ∀ n ∈ q, .vote x.term n me ∈ s.net) :
    Continues h (s.after me { x with role := .leader, seqno := 0, rows := fun _ => {} } []) := by
  have G := B.global
  have L := B.node
  have older := L.candidate role
  have voted := fun n member => (B.voted role (votes n member)).1
  have saved : x.term ≤ x.savedTerm :=
    have ⟨n, member, _⟩ := quorum.1.meet quorum.1
    (B.voted role (votes n member)).2
  have first := G.first_winner L.known_log older (fun won => (B.holds won).2 role rfl) quorum voted
  have empty : h.lead x.term = [] := Classical.byContradiction fun no =>
    (G.led _ (by omega) no).elim first
  let h' : History := { (h.add me [] (· = .won x.term)).setLead x.term x.log with
    won := fun t l b k => h.won t l b k ∨ (t = x.term ∧ l = me ∧ b = x.log ∧ k = h.now)
    now := h.now + 1 }
  have lead : ∀ t, h'.lead t = if t = x.term then x.log else h.lead t := fun _ => rfl
  have led : Led h' x.term me := ⟨_, _, .inr ⟨rfl, rfl, rfl, rfl⟩⟩
  have g : Grows h h' := ⟨id, fun t => by rw [lead]; split <;> simp_all, .inl, Nat.le_succ _, .inl⟩
  have G' : Global h' := {
    branch := fun t p pre => g.branch <| by
      rw [lead] at pre; split at pre
      · have branch := G.branch _ p (pre.trans L.known_log)
        exact { branch with term := by have := branch.term; omega }
      · exact G.branch t p pre
    first := G.first.trans (g.lead 0)
    led := fun t positive some => by
      by_cases same : t = x.term
      · exact ⟨me, same ▸ led⟩
      · exact (G.led t positive (by simpa [lead, same] using some)).imp fun _ => g.led
    elected := by
      rintro t l b k (won | ⟨rfl, rfl, rfl, rfl⟩)
      · exact g.elected (G.elected won)
      · exact ⟨Nat.lt_succ_self _, by simp [lead], older,
          fun p pre => g.early (G.early (G.known L.known_log pre)), .inr ⟨rfl, rfl⟩,
          q, quorum, fun n member => g.voted (voted n member)⟩
    once := by have := @G.once; simp only [Led] at first; simp only [h']; grind
    justified := fun m sent => g.justified (G.justified m sent)
    fits := by
      rintro n f f' (said | ⟨_, rfl⟩) (said' | ⟨_, rfl⟩)
      · exact g.fits (G.fits said said')
      · cases f <;> trivial
      all_goals trivial }
  have notOwn : lastTerm x.committed ≤ lastTerm x.log := G.term_le L.known_log (List.take_prefix _ _)
  refine B.update g B.invariant.net G' (fun n f other said => said.resolve_right (other ·.1)) (by grind)
    { g.node L (by simp [role]) with
      candidate := nofun
      leader := fun _ => ⟨led, by simp [lead], fun (own : lastTerm x.committed = x.term) => by omega,
        by simp, by simp⟩ } ?_
  rintro f (said | ⟨_, rfl⟩)
  · have old := B.holds said
    apply g.holds
    each_fact f old
  · simpa [Holds] using saved

end Raft.Before
