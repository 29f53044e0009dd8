import Raft.Proof.Growth
/-! # Log Matching (§5.3), and what it means that one log is as up-to-date as another (§5.4.1) -/
namespace Raft
variable {h : History}

/-- Of two logs that end in the same term, the shorter is a prefix of the longer. -/
theorem Known.prefix {p q} (kp : Known h p) (kq : Known h q) (term : lastTerm p = lastTerm q)
    (le : p.length ≤ q.length) : p <+: q :=
  List.prefix_of_prefix_length_le (show p <+: h.lead (lastTerm q) from term ▸ kp) kq le

variable [Cluster]

theorem Chosen.known {p} (c : Chosen h p) : Known h p := by
  cases c with
  | nil => exact List.nil_prefix
  | count _ _ pm ml => exact pm.trans ml

theorem Committed.prefix {c c'} (committed : Committed h c) (pre : c' <+: c) : Committed h c' :=
  committed.imp fun _ ⟨chosen, cp, counted⟩ => ⟨chosen, pre.trans cp, counted⟩

namespace Global
variable (G : Global h)
include G

theorem one_leader {t l l'} : Led h t l → Led h t l' → l = l'
  | ⟨_, _, won⟩, ⟨_, _, won'⟩ => (G.once won won').1

theorem led_before {t l} : Led h t l → LedBefore h t l h.now
  | ⟨b, k, won⟩ => ⟨b, k, won, (G.elected won).past⟩

theorem known {p l} (k : Known h l) (pl : p <+: l) : Known h p := (G.branch _ p (pl.trans k)).known

/-- Terms rise along a log. -/
theorem term_le {p l} (k : Known h l) (pl : p <+: l) : lastTerm p ≤ lastTerm l :=
  (G.branch _ p (pl.trans k)).term

theorem end_le {p l} (k : Known h l) (pl : p <+: l) : (endOf p).le (endOf l) := by
  have := G.term_le k pl; have := pl.length_le; simp [Position.le]; omega

/-- Every entry is from a leader that has been elected by now. -/
theorem early {p} (k : Known h p) : Early h p h.now := by
  refine Classical.or_iff_not_imp_left.2 fun positive => ?_
  refine (G.led (lastTerm p) (by omega) fun empty => ?_).imp fun _ => G.led_before
  exact positive (by simp [List.prefix_nil.1 (empty ▸ k : p <+: [])])

/-- Log Matching: a log that contains the last position of `p` begins with `p`. -/
theorem matching {p l} (kp : Known h p) (kl : Known h l) (contains : Contains l (endOf p)) : p <+: l := by
  obtain ⟨q, ql, same⟩ := contains.prefix
  simp only [endOf, Position.mk.injEq] at same
  exact (kp.prefix (G.known kl ql) same.1.symm (by omega)).trans ql

/-- A log that is not overtaken is in the log of each leader of its own or a later term. -/
theorem in_lead {p t l v} (known : Known h p) (alive : ¬ Overtaken h p v) (led : LedBefore h t l v)
    (le : lastTerm p ≤ t) : p <+: h.lead t := by
  obtain ⟨b, k, won, before⟩ := led
  by_cases same : lastTerm p = t
  · exact same ▸ known
  · have : p <+: b := Classical.byContradiction fun no => alive ⟨t, l, b, k, won, by omega, before, no⟩
    exact this.trans (G.elected won).kept

/-- So it agrees with each log that ends in its own or a later term. -/
theorem agrees {p q v} (kp : Known h p) (kq : Known h q) (alive : ¬ Overtaken h p v)
    (le : lastTerm p ≤ lastTerm q) (early : Early h q v) : Agree p q := by
  rcases early with zero | ⟨l, led⟩
  · exact agree (show p <+: h.lead (lastTerm q) from (by omega : lastTerm p = lastTerm q) ▸ kp) kq
  · exact agree (G.in_lead kp alive led le) kq

/-- §5.4.1: and each log that is as up-to-date contains it. -/
theorem reaches {p x v} (kp : Known h p) (kx : Known h x) (alive : ¬ Overtaken h p v)
    (le : (endOf p).le (endOf x)) (early : Early h x v) : p <+: x := by
  rcases le with later | ⟨term, index⟩
  · refine (G.agrees kp kx alive (Nat.le_of_lt later) early).resolve_right fun xp => ?_
    exact Nat.not_le.2 later (G.term_le kp xp)
  · exact kp.prefix kx term index

end Global
end Raft
