import Raft.Proof.Invariant
/-! # History only grows, and the parts of the invariant stay true when it does -/
namespace Raft

structure Grows (h h' : History) : Prop where
  net : ∀ {m}, m ∈ h.net → m ∈ h'.net
  lead : ∀ t, h.lead t <+: h'.lead t
  won : ∀ {t l b k}, h.won t l b k → h'.won t l b k
  now : h.now ≤ h'.now
  said : ∀ {n f}, h.said n f → h'.said n f

theorem Overtaken.later {h p v v'} (o : Overtaken h p v) (le : v ≤ v') : Overtaken h p v' := by
  unfold Overtaken at *; grind

theorem Voted.later {h n u c p v v'} (o : Voted h n u c p v) (le : v ≤ v') : Voted h n u c p v' := by
  unfold Voted at *; grind

namespace Grows

theorem refl (h) : Grows h h := ⟨id, fun _ => List.prefix_refl _, id, Nat.le_refl _, id⟩

theorem trans {a b c} (g : Grows a b) (g' : Grows b c) : Grows a c :=
  ⟨g'.net ∘ g.net, fun t => (g.lead t).trans (g'.lead t), g'.won ∘ g.won, Nat.le_trans g.now g'.now,
    g'.said ∘ g.said⟩

variable {h h' : History} (g : Grows h h')
include g

theorem known {p} (k : Known h p) : Known h' p := List.IsPrefix.trans k (g.lead _)

theorem led {t l} : Led h t l → Led h' t l
  | ⟨b, k, won⟩ => ⟨b, k, g.won won⟩

theorem ledBefore {t l v} : LedBefore h t l v → LedBefore h' t l v
  | ⟨b, k, won, lt⟩ => ⟨b, k, g.won won, lt⟩

theorem early {p v} (e : Early h p v) : Early h' p v := e.imp_right (·.imp fun _ => g.ledBefore)

theorem overtaken {p v} : Overtaken h p v → Overtaken h' p v
  | ⟨t, l, b, k, won, rest⟩ => ⟨t, l, b, k, g.won won, rest⟩

theorem plain {t w j} : Plain h t w j → Plain h' t w j
  | ⟨l, seqno, led, said⟩ => ⟨l, seqno, g.led led, g.said said⟩

theorem marked {t w i} (old : Marked h t w i) : Marked h' t w i := old.imp fun _ => And.imp_right g.said

theorem voted {n u c p v} : Voted h n u c p v → Voted h' n u c p v
  | ⟨⟨a, le, vote⟩, b, le', request⟩ => ⟨⟨a, le, g.said vote⟩, b, le', g.said request⟩

theorem keeps {u c vote} : Keeps h u c vote → Keeps h' u c vote
  | ⟨l, eq, which⟩ => ⟨l, eq, which.imp_right g.led⟩

theorem fits {n f f'} (old : Fits h n f f') : Fits h' n f f' := by
  have := @g.overtaken; have := @g.led; have := @g.plain; have := @g.ledBefore; have := @g.marked
  unfold Fits at *; split <;> grind

theorem holds {n x f} (old : Holds h n x f) : Holds h' n x f := by
  have := fun p (o : Overtaken h p h.now) => (g.overtaken o).later g.now
  have := @g.led; have := @g.plain; have := @g.keeps; have := @g.marked
  cases f <;> simp only [Holds] at * <;> grind

variable [Cluster]

theorem chosen {p} (c : Chosen h p) : Chosen h' p := by
  induction c with
  | nil => exact .nil
  | count _ anchored pm ml quorum vouched ih =>
    exact .count ih anchored pm (ml.trans (g.lead _)) quorum
      fun n member => (vouched n member).imp fun _ => And.imp_left g.net

theorem committed {c} : Committed h c → Committed h' c
  | ⟨p, chosen, cp, counted⟩ => ⟨p, g.chosen chosen, cp, counted.imp_right (·.imp fun _ => g.said)⟩

theorem justified {m} (old : Justified h m) : Justified h' m := by
  cases m with
  | vote => exact old.imp fun _ vote => (g.voted vote).later g.now
  | append =>
    obtain ⟨led, ⟨p, prev, entries⟩, c, length, lead, committed⟩ := old
    exact ⟨g.led led, ⟨p, prev, entries.trans (g.lead _)⟩, c, length, lead.trans (g.lead _),
      g.committed committed⟩
  | ack =>
    exact fun term => (old term).imp fun _ ⟨last, known, held⟩ =>
      ⟨last, g.known known, fun p pq term => g.said (held p pq term)⟩
  | snapshot => exact g.committed old
  | _ =>
    have := @g.said; have := @g.led; have := @g.net; have := g.now
    simp only [Justified] at * <;> grind

theorem branch {t p} (old : Branch h t p) : Branch h' t p :=
  ⟨old.term, g.known old.known, old.anchored.imp fun _ => And.imp_left g.chosen⟩

theorem elected {t l b k} (old : Elected h t l b k) : Elected h' t l b k where
  past := Nat.lt_of_lt_of_le old.past g.now
  kept := old.kept.trans (g.lead _)
  older := old.older
  early p pb := g.early (old.early p pb)
  said := g.said old.said
  votes := old.votes.imp fun _ => And.imp_right fun votes n member => g.voted (votes n member)

theorem node {n x} (old : Local h n x) (same : x.role = .leader → h'.lead x.term = h.lead x.term) :
    Local h' n x :=
  { old with
    known := fun l member => g.known (old.known l member)
    commit := old.commit.imp_right g.committed
    leader := fun role =>
      have leading := old.leader role
      ⟨g.led leading.led, (same role).trans leading.log, g.chosen ∘ leading.counted, leading.asked,
        fun w granted => g.said (leading.granted w granted)⟩
    alone := fun l alone => g.led (old.alone l alone) }

end Grows
end Raft
