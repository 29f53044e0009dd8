import Raft.Proof.Completeness
/-! # What must be shown for one move. The files in `Rules` show it for each rule -/
namespace Raft

/-- The history after `me` has sent `out`, and said the facts `F`. -/
def History.add (h : History) (me : Nat) (out : List Message) (F : Fact → Prop) : History :=
  { h with net := out ++ h.net, said := fun n f => h.said n f ∨ (n = me ∧ F f) }

def History.setLead (h : History) (t : Nat) (log : Log) : History :=
  { h with lead := fun u => if u = t then log else h.lead u }

theorem grows_add (h : History) (me out F) : Grows h (h.add me out F) :=
  ⟨List.mem_append_right _, fun _ => List.prefix_refl _, id, Nat.le_refl _, .inl⟩

variable [Cluster] {s : State} {h : History} {me : Nat} {x y : Node} {out : List Message}

/-- The state `s` has a history that continues `h`. -/
def Continues (h : History) (s : State) : Prop := ∃ h', Grows h h' ∧ Invariant s h'

/-- The invariant holds, and the node that is about to move has the state `x`. -/
structure Before (s : State) (h : History) (me : Nat) (x : Node) : Prop where
  invariant : Invariant s h
  state : s.node me = x

theorem Local.known_log (L : Local h me x) : Known h x.log := L.known _ (.head _)

theorem Local.committed_length (L : Local h me x) : x.committed.length = x.commit := by
  simp [Node.committed, L.commit.1]

theorem Local.committed_take (L : Local h me x) {k} (le : k ≤ x.commit) : Committed h (x.log.take k) :=
  L.commit.2.prefix (List.take_prefix_take_left le)

theorem Local.add {F} (L : Local h me y) : Local (h.add me out F) me y :=
  (grows_add ..).node L fun _ => rfl

/-- Shows `Holds … y f` from `old : Holds … x f`, kind by kind, where that needs no new idea. -/
macro "each_fact " f:ident old:ident : tactic =>
  `(tactic| cases $f:ident <;> first | exact $old | (simp only [Holds] at $old:ident ⊢; grind))

namespace Before
variable (B : Before s h me x)
include B

theorem global : Global h := B.invariant.global
theorem node : Local h me x := B.state ▸ B.invariant.node me
theorem holds {f} (said : h.said me f) : Holds h me x f := B.state ▸ B.invariant.holds me f said
theorem justified {m} (sent : m ∈ s.net) : Justified h m := B.global.justified m (B.invariant.net ▸ sent)

/-- Any move: the other nodes need no thought. -/
theorem update {h'} (g : Grows h h') (net : h'.net = out ++ s.net) (G : Global h')
    (said : ∀ n f, n ≠ me → h'.said n f → h.said n f)
    (lead : ∀ t n, n ≠ me → Led h t n → h'.lead t = h.lead t)
    (node : Local h' me y) (holds : ∀ f, h'.said me f → Holds h' me y f) :
    Continues h (s.after me y out) := by
  have I := B.invariant
  refine ⟨h', g, net, G, fun n => ?_, fun n f fact => ?_⟩ <;> simp only [State.after] <;> split
  · subst n; exact node
  · exact g.node (I.node n) fun role => lead _ n ‹_› ((I.node n).leader role).led
  · subst n; exact holds f fact
  · exact g.holds (I.holds n f (said n f ‹_› fact))

/-- A move that changes no leader's log, and says the facts `F`. -/
theorem say (F : Fact → Prop) (node : Local (h.add me out F) me y)
    (old : ∀ f, Holds h me x f → Holds h me y f)
    (new : ∀ f, F f → Holds h me y f)
    (fits : ∀ f f', F f → (h.said me f' ∧ Holds h me x f') ∨ F f' → Fits h me f f' ∧ Fits h me f' f)
    (justified : ∀ m ∈ out, Justified (h.add me out F) m) : Continues h (s.after me y out) := by
  have g := grows_add h me out F
  have G := B.global
  refine B.update g (by simp [History.add, B.invariant.net])
    ⟨fun t p pre => g.branch (G.branch t p pre), G.first, G.led, fun won => g.elected (G.elected won),
      G.once, ?_, ?_⟩
    (by simp +contextual [History.add]) (fun _ _ _ _ => rfl) node ?_
  · exact fun m sent => (List.mem_append.1 sent).elim (justified m) (g.justified <| G.justified m ·)
  · rintro n f f' (said | ⟨rfl, said⟩) (said' | ⟨same, said'⟩) <;> apply g.fits
    · exact G.fits said said'
    · subst same; exact (fits f' f said' (.inl ⟨said, B.holds said⟩)).2
    · exact (fits f f' said (.inl ⟨said', B.holds said'⟩)).1
    · exact (fits f f' said (.inr said')).1
  · rintro f (said | ⟨_, said⟩) <;> apply g.holds
    · exact old f (B.holds said)
    · exact new f said

/-- A move that says nothing new. -/
theorem quiet (node : Local h me y) (old : ∀ f, Holds h me x f → Holds h me y f)
    (justified : ∀ m ∈ out, Justified h m := by simp) : Continues h (s.after me y out) :=
  B.say (fun _ => False) node.add old nofun nofun fun m sent => (grows_add ..).justified (justified m sent)

/-- A move that only sends what the history already justifies. -/
theorem send {m} (justified : Justified h m) : Continues h (s.after me x [m]) :=
  B.quiet B.node (fun _ old => old) (by simpa using justified)

end Before
end Raft
