import Raft.Proof.Step
/-! # A node that takes a leader's entries or a snapshot loses nothing that matters -/
namespace Raft.Before
variable [Cluster] {s : State} {h : History} {me : Nat} {x : Node} (B : Before s h me x)
include B

/-- The larger of two true commit indexes is true. -/
theorem commit_max {new log : Log} {k} (committed : Committed h (new.take k)) (old : x.committed <+: log)
    (pre : new <+: log) :
    max x.commit (min k new.length) ≤ log.length ∧
      Committed h (log.take (max x.commit (min k new.length))) := by
  have length := B.node.committed_length
  by_cases le : min k new.length ≤ x.commit
  · rw [Nat.max_eq_left le, ← length, take_of_prefix old]
    exact ⟨old.length_le, B.node.commit.2⟩
  · have pre := (List.take_prefix k new).trans pre
    rw [Nat.max_eq_right (by omega), ← List.length_take, take_of_prefix pre]
    exact ⟨pre.length_le, committed⟩

/-- If the log contains `new`, only the commit index rises. -/
theorem adopt_contained {new k} (known : Known h new) (contains : Contains x.log (endOf new))
    (committed : Committed h (new.take k))
    (leader : x.role = .leader → lastTerm (new.take k) = x.term → min k new.length ≤ x.commit) :
    Continues h (s.after me (x.adopt new k) []) := by
  have L := B.node
  have pre := B.global.matching known L.known_log contains
  simp only [Node.adopt, contains, if_true]
  refine B.quiet { L with
      commit := B.commit_max committed (List.take_prefix _ _) pre
      leader := fun role => { L.leader role with counted := ?_ } }
    fun f old => by each_fact f old
  simp only [Node.committed]
  by_cases le : min k new.length ≤ x.commit
  · rw [Nat.max_eq_left le]; exact (L.leader role).counted
  · rw [Nat.max_eq_right (by omega), ← List.length_take, take_of_prefix ((List.take_prefix k new).trans pre)]
    exact fun own => (le (leader role own)).elim

/-- Otherwise the log is replaced. An acknowledged entry goes only if it has been overtaken. -/
theorem adopt_other {new k} (known : Known h new) (other : ¬ Contains x.log (endOf new))
    (committed : Committed h (new.take k)) (role : x.role = .follower) (term : lastTerm new ≤ x.term)
    (keepsCommitted : Agree x.committed new)
    (agrees : ∀ p, Known h p → lastTerm p ≤ x.term → ¬ Overtaken h p h.now → Agree p new) :
    Continues h (s.after me (x.adopt new k) []) := by
  have L := B.node
  have keeps : ∀ {p}, p <+: x.log → Agree p new → p <+: new := fun pre agree =>
    agree.resolve_right fun np => other (contains_of_prefix (np.trans pre))
  simp only [Node.adopt, other, if_false]
  refine B.quiet { L with
      known := List.forall_mem_cons.2 ⟨known, L.known⟩
      term
      stored := (prefix_common.1 (List.prefix_refl _)).2
      commit := B.commit_max committed (keeps (List.take_prefix _ _) keepsCommitted) (List.prefix_refl _)
      candidate := by simp [role]
      leader := by simp [role] }
    fun f old => ?_
  cases f with
  | held p =>
    refine ⟨old.1, Classical.or_iff_not_imp_right.2 fun alive => ?_⟩
    have stored := old.2.resolve_right alive
    have pre := stored.trans L.stored
    have agree := agrees p (B.global.known L.known_log pre) (Nat.le_trans old.1 L.saved) alive
    exact prefix_common.2 ⟨stored, keeps pre agree⟩
  | _ => first | exact old | (simp only [Holds] at old ⊢; grind)

theorem accept {leader prev entries commit new} (call : .append x.term leader prev entries commit ∈ s.net)
    (role : x.role = .follower) (consistent : Contains x.log prev)
    (isNew : new = x.log.take prev.index ++ entries)
    (keeps : Contains x.log (endOf new) ∨ x.committed <+: new) :
    Continues h (s.after me (x.adopt new commit) []) := by
  have G := B.global
  obtain ⟨led, ⟨p, rfl, inLead⟩, c, rfl, cl, committed⟩ := B.justified call
  have pre := G.matching (G.branch _ p ((List.prefix_append _ _).trans inLead)).known B.node.known_log
    consistent
  rw [endOf_index, take_of_prefix pre] at isNew
  rw [← isNew] at inLead
  have branch := G.branch _ _ inLead
  replace committed : Committed h (new.take c.length) := committed.prefix <|
    List.prefix_of_prefix_length_le ((List.take_prefix _ _).trans inLead) cl (List.length_take_le _ _)
  by_cases contains : Contains x.log (endOf new)
  · exact B.adopt_contained branch.known contains committed (by simp [role])
  · exact B.adopt_other branch.known contains committed role branch.term (.inl (keeps.resolve_left contains))
      fun p known le alive => agree (G.in_lead known alive (G.led_before led) le) inLead

theorem installSnapshot {log} (offered : .snapshot log ∈ s.net) (term : lastTerm log ≤ x.term)
    (role : Contains x.log (endOf log) ∨ x.role = .follower)
    (counted : x.role = .leader → lastTerm log = x.term → log.length ≤ x.commit) :
    Continues h (s.after me (x.adopt log log.length) []) := by
  have G := B.global
  have committed : Committed h log := B.justified offered
  have known : Known h log := have ⟨_, chosen, pre, _⟩ := committed; G.known chosen.known pre
  by_cases contains : Contains x.log (endOf log)
  · exact B.adopt_contained known contains (by simpa using committed) (by simpa using counted)
  · exact B.adopt_other known contains (by simpa using committed) (role.resolve_left contains) term
      (G.committed_agree B.node.commit.2 committed) fun p known _ alive =>
        G.agrees_committed known alive committed

theorem offerSnapshot {index} (le : index ≤ x.commit) :
    Continues h (s.after me x [.snapshot (x.log.take index)]) :=
  B.send (B.node.committed_take le)

end Raft.Before
