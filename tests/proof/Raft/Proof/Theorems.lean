import Raft.Proof.Reads
/-! # The claims at the end of `Model.lean`. `linearizable_reads` is in `Reads.lean` -/
namespace Raft
variable [Cluster]

theorem election_safety : ElectionSafety := by
  intro s s' a b run run' leads leads' same
  obtain ⟨_, I⟩ := run.invariant
  obtain ⟨_, g, I'⟩ := I.run run'
  exact I'.global.one_leader (g.led ((I.node a).leader leads).led) (same ▸ ((I'.node b).leader leads').led)

theorem log_matching : LogMatching := by
  intro s s' a b index run run' same
  obtain ⟨_, I⟩ := run.invariant
  obtain ⟨_, g, I'⟩ := I.run run'
  have ⟨term, length⟩ := Position.mk.inj same
  have known := I'.global.known (g.known (I.node a).known_log) (List.take_prefix index _)
  have known' := I'.global.known (I'.node b).known_log (List.take_prefix index _)
  exact (known.prefix known' term (Nat.le_of_eq length)).eq_of_length length

theorem leader_completeness : LeaderCompleteness := by
  intro s s' a b run run' leads bound
  obtain ⟨h, I⟩ := run.invariant
  obtain ⟨_, g, I'⟩ := I.run run'
  have leading := (I'.node b).leader leads
  suffices ∃ p, Chosen h p ∧ (s.node a).committed <+: p ∧ lastTerm p ≤ (s'.node b).term from
    have ⟨p, chosen, pre, le⟩ := this
    pre.trans (leading.log ▸ I'.global.chosen_in_lead (g.chosen chosen) leading.led le)
  rcases bound with ⟨role, own, le⟩ | all
  · exact ⟨_, ((I.node a).leader role).counted own, List.prefix_refl _, own ▸ le⟩
  · obtain ⟨p, chosen, pre, rfl | ⟨l, counted⟩⟩ := (I.node a).commit.2
    · exact ⟨[], chosen, pre, Nat.zero_le _⟩
    · exact ⟨p, chosen, pre, Nat.le_trans (I.saved_of_led (I.holds _ _ counted).1) (all l)⟩

theorem state_machine_safety : StateMachineSafety := by
  intro s s' a b index e e' run run'
  obtain ⟨_, I⟩ := run.invariant
  obtain ⟨_, g, I'⟩ := I.run run'
  exact (I'.global.committed_agree (g.committed (I.node a).commit.2) (I'.node b).commit.2).get

end Raft
