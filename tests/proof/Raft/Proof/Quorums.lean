import Raft.Proof.Logs
/-!
# Quorums meet, also across membership changes (§6)

Two logs can have different configurations, whose quorums need not meet. Each log therefore gets an
*anchor*: a committed prefix, since which its voters have changed at most once.
-/
namespace Raft

/-- Two majorities of the same voters have a node in common. -/
theorem Majority.meet {v q r} (hq : Majority v q) (hr : Majority v r) : ∃ n, n ∈ q ∧ n ∈ r := by
  apply Classical.byContradiction; intro no
  have : ∀ v : List Nat, v.countP (· ∈ q) + v.countP (· ∈ r) ≤ v.length := by
    intro v; induction v <;> grind
  have := this v
  unfold Majority at *; omega

/-- The voters to which a configuration leads. -/
def Config.target (c : Config) : List Nat := if c.newVoters = [] then c.voters else c.newVoters

/-- Each quorum of `c` is a majority of `v`. -/
def Needs (c : Config) (v : List Nat) : Prop := ∀ q, Quorum c q → Majority v q

theorem needs_target (c : Config) : Needs c c.target := by
  intro q h; unfold Config.target; split
  · exact h.1
  · exact h.2 ‹_›

variable [Cluster]

@[simp] theorem configOf_concat (l : Log) (e : Entry) :
    configOf (l ++ [e]) = e.config.getD (configOf l) := by simp [configOf]

theorem configOf_append (l m : Log) (h : ∀ e ∈ m, e.config = none) :
    configOf (l ++ m) = configOf l := by
  induction m generalizing l with
  | nil => simp
  | cons e m ih =>
    have := ih (l ++ [e]) (by grind)
    simp_all

/-- The key to membership changes: from `r` on, `l` has not left the voters to which `r` leads. -/
def Anchored (r l : Log) : Prop :=
  r <+: l ∧ ∀ p, r <+: p → p <+: l → Needs (configOf l) (configOf p).target

/-- If each of two logs contains the anchor of the other, their quorums meet. -/
theorem Anchored.meet {r l r' l' q q'} (h : Anchored r l) (h' : Anchored r' l')
    (a : r <+: l') (b : r' <+: l) (hq : Quorum (configOf l) q) (hq' : Quorum (configOf l') q') :
    ∃ n, n ∈ q ∧ n ∈ q' := by
  rcases agree h.1 b with c | c
  · exact (h.2 r' c b q hq).meet (h'.2 r' (List.prefix_refl _) h'.1 q' hq')
  · exact (h.2 r (List.prefix_refl _) h.1 q hq).meet (h'.2 r c a q' hq')

/-- An anchor stays one if the new entry's quorums still need the voters of all earlier entries. -/
theorem anchored_concat {r l : Log} {e} (h : r <+: l)
    (k : ∀ p, r <+: p → p <+: l → Needs (configOf (l ++ [e])) (configOf p).target) :
    Anchored r (l ++ [e]) := by
  refine ⟨h.trans (List.prefix_append _ _), fun p a b => ?_⟩
  rcases List.prefix_concat_iff.1 b with rfl | b
  · exact needs_target _
  · exact k p a b

end Raft
