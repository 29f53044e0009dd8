import Raft.Proof.Step
/-! # Writes and crashes keep the invariant, because every promise is about what was saved -/
namespace Raft.Before
variable [Cluster] {s : State} {h : History} {me : Nat} {x : Node} (B : Before s h me x)
include B

theorem saveTerm (higher : x.savedTerm < x.term) :
    Continues h (s.after me { x with savedTerm := x.term, savedVote := none } []) :=
  B.quiet { B.node with saved := Nat.le_refl _, leader := fun role => { B.node.leader role with } }
    fun f old => by each_fact f old

theorem saveVote (saved : x.savedTerm = x.term) :
    Continues h (s.after me { x with savedVote := x.vote } []) :=
  B.quiet { B.node with leader := fun role => { B.node.leader role with } } fun f old => by each_fact f old

theorem store {index} (more : x.stored <+: x.log.take index) :
    Continues h (s.after me { x with stored := x.log.take index } []) := by
  refine B.quiet { B.node with
      stored := List.take_prefix _ _
      leader := fun role => { B.node.leader role with } }
    fun f old => ?_
  cases f with
  | held => exact ⟨old.1, old.2.imp_left (·.trans more)⟩
  | _ => exact old

theorem restart {disk commit} (stored : x.stored <+: disk) (had : ∃ old ∈ x.log :: x.past, disk <+: old)
    (lower : commit ≤ x.commit) (within : x.log.take commit <+: disk) :
    Continues h (s.after me
      { x with
        role := .follower, log := disk, commit
        term := max x.savedTerm (lastTerm disk)
        vote := if x.savedTerm < lastTerm disk then none else x.savedVote } []) := by
  have L := B.node
  obtain ⟨old, member, pre⟩ := had
  have length : (x.log.take commit).length = commit := by have := L.commit.1; simp; omega
  have same : disk.take commit = x.log.take commit := by simpa only [length] using take_of_prefix within
  exact B.quiet {
      known := List.forall_mem_cons.2
        ⟨B.global.known (L.known old member) pre, fun l past => L.known l (.tail _ past)⟩
      term := Nat.le_max_right _ _
      saved := Nat.le_max_left _ _
      stored
      commit := ⟨length ▸ within.length_le, by simpa only [Node.committed, same] using L.committed_take lower⟩
      candidate := nofun
      leader := nofun
      alone := L.alone }
    fun f old => by each_fact f old

end Raft.Before
