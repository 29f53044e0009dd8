import Raft.Model
/-! # Prefixes and positions of logs -/
namespace Raft

@[simp] theorem lastTerm_nil : lastTerm [] = 0 := rfl
@[simp] theorem lastTerm_concat (l : Log) (e : Entry) : lastTerm (l ++ [e]) = e.term := by
  simp [lastTerm]
@[simp] theorem endOf_term (l : Log) : (endOf l).term = lastTerm l := rfl
@[simp] theorem endOf_index (l : Log) : (endOf l).index = l.length := rfl

theorem Position.le_trans {a b c : Position} (h : a.le b) (h' : b.le c) : a.le c := by
  unfold Position.le at *; omega

theorem take_of_prefix {p l : Log} (h : p <+: l) : l.take p.length = p :=
  (List.prefix_iff_eq_take.1 h).symm

theorem contains_of_prefix {p l : Log} (h : p <+: l) : Contains l (endOf p) := by
  simp [Contains, take_of_prefix h]

theorem Contains.prefix {l p} (h : Contains l p) : ∃ q, q <+: l ∧ endOf q = p :=
  ⟨_, List.take_prefix _ _, h⟩

theorem prefix_common {p a b : Log} : p <+: common a b ↔ p <+: a ∧ p <+: b := by
  fun_induction common a b generalizing p with
  | case1 l b m ih => cases p <;> simp [List.cons_prefix_cons, ih]; grind
  | case2 a l b m h => cases p <;> simp [List.cons_prefix_cons]; grind
  | case3 a b h =>
    cases p with
    | nil => simp
    | cons e p => cases a <;> cases b <;> simp; exact (h _ _ _ _ rfl rfl).elim

/-- One of two logs begins with the other. -/
def Agree (a b : Log) : Prop := a <+: b ∨ b <+: a

theorem agree {a b l : Log} (h : a <+: l) (h' : b <+: l) : Agree a b :=
  List.prefix_or_prefix_of_prefix h h'

theorem Agree.symm {a b} (h : Agree a b) : Agree b a := Or.symm h

theorem Agree.left {p a b : Log} (h : Agree a b) (hp : p <+: a) : Agree p b :=
  h.elim (fun h => .inl (hp.trans h)) (agree hp)

theorem Agree.get {a b : Log} (h : Agree a b) {i : Nat} {e e'}
    (ha : a[i]? = some e) (hb : b[i]? = some e') : e = e' := by
  rcases h with ⟨t, rfl⟩ | ⟨t, rfl⟩ <;> grind

/-- A log whose prefixes all end below a term has only entries below that term. -/
theorem length_le_countP {p l : Log} {t : Nat} (h : p <+: l)
    (below : ∀ q, q <+: p → q ≠ [] → lastTerm q < t) : p.length ≤ l.countP (·.term < t) := by
  have all : p.countP (·.term < t) = p.length := List.countP_eq_length.2 fun e member => by
    obtain ⟨front, back, rfl⟩ := List.append_of_mem member
    simpa using below (front ++ [e]) ⟨back, by simp⟩ (by simp)
  exact all ▸ h.countP_le

end Raft
