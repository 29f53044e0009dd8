import Raft.Proof.Rules.Adopt
import Raft.Proof.Rules.Elections
import Raft.Proof.Rules.Replication
import Raft.Proof.Rules.Storage
import Raft.Proof.Rules.Witnesses
/-! # Every reachable state has a history for which the invariant holds -/
namespace Raft
variable [Cluster] {s : State} {h : History} {me : Nat} {x y : Node} {out : List Message}

theorem Before.ping (B : Before s h me x) {seqno} (role : x.role = .leader) :
    Continues h (s.after me { x with seqno := max x.seqno seqno } [.ping x.term seqno]) := by
  have leading := B.node.leader role
  refine B.say (· = .pinged x.term seqno) (.add { B.node with leader := fun _ => { leading with } })
    (fun f old => by each_fact f old) ?_ ?_ (List.forall_mem_singleton.2 ⟨me, .inr ⟨rfl, rfl⟩⟩)
  · rintro f rfl; exact ⟨leading.led, fun _ _ => Nat.le_max_right _ _⟩
  · rintro f f' rfl _; cases f' <;> exact ⟨trivial, trivial⟩

/-- Each move keeps the invariant. -/
theorem Before.move (B : Before s h me x) : Move s.net me x y out → Continues h (s.after me y out)
  | .bootstrap role empty => B.bootstrap role empty
  | .newTerm _ higher => B.newTerm higher
  | .stepDown => B.stepDown
  | .campaign => B.campaign
  | .requestVotes _ saved => B.requestVotes saved
  | .chooseVote _ free => B.chooseVote free
  | .sendVote _ _ request savedTerm savedVote vote upToDate mark alone =>
    B.sendVote request savedTerm savedVote vote upToDate mark alone
  | .win _ role quorum votes => B.win role quorum votes
  | .propose _ _ role may => B.propose role may
  | .replicate _ _ _ role committed => B.replicate role committed
  | .follow _ call => B.follow call
  | .accept _ _ _ _ _ call role consistent isNew keeps => B.accept call role consistent isNew keeps
  | .acknowledge _ stored => B.acknowledge stored
  | .advanceCommit _ _ role higher own quorum vouched => B.advanceCommit role higher own quorum vouched
  | .saveTerm higher => B.saveTerm higher
  | .saveVote saved => B.saveVote saved
  | .store _ more => B.store more
  | .restart _ _ stored had lower within => B.restart stored had lower within
  | .offerSnapshot _ committed => B.offerSnapshot committed
  | .installSnapshot _ offered term role counted => B.installSnapshot offered term role counted
  | .ping _ role => B.ping role
  | .pong _ call => B.send (B.justified call :)
  | .beginRead .. => B.send trivial
  | .confirmRead read _ begun .. => B.send (show .readBegun read ∈ h.net from B.invariant.net ▸ begun)
  | .askAlone _ _ _ higher => B.askAlone higher
  | .stopAlone _ => B.stopAlone
  | .callWitness _ _ _ _ role may => B.callWitness role may
  | .storeMark _ _ _ _ call _ rises _ => B.storeMark call rises
  | .answerMark _ _ _ _ call term stored => B.answerMark call term stored
  | .takeGrant _ _ _ role asked reply later => B.takeGrant role asked reply later
  | .credit _ _ role granted stored => B.credit role granted stored
  | .endGrant _ _ reply covers => B.endGrant reply covers

theorem Invariant.run {s'} (I : Invariant s h) (run : Run s s') : Continues h s' := by
  induction run with
  | nil => exact ⟨h, .refl h, I⟩
  | move _ move ih =>
    obtain ⟨_, g, I⟩ := ih
    obtain ⟨h', g', I'⟩ := Before.move ⟨I, rfl⟩ move
    exact ⟨h', g.trans g', I'⟩

/-- Nothing has happened, but the initial configuration counts as the log of term 0. -/
def History.initial : History where
  net := []
  lead t := if t = 0 then [firstEntry] else []
  won _ _ _ _ := False
  now := 0
  said _ _ := False

theorem initial_branch (t p) (pre : p <+: History.initial.lead t) : Branch .initial t p := by
  have nil : Anchored [] [] := ⟨List.nil_prefix, fun p _ pre => List.prefix_nil.1 pre ▸ needs_target _⟩
  have : p <+: [] ++ [firstEntry] := by simp only [History.initial] at pre; split at pre <;> simp_all
  rcases List.prefix_concat_iff.1 this with rfl | empty
  · exact ⟨Nat.zero_le _, List.prefix_refl _, [], .nil, anchored_concat List.nil_prefix nil.2⟩
  · cases List.prefix_nil.1 empty; exact ⟨Nat.zero_le _, List.nil_prefix, [], .nil, nil⟩

theorem Invariant.initial : Invariant {} .initial where
  net := rfl
  global := ⟨initial_branch, List.prefix_refl _, by simp [History.initial]; omega, nofun, nofun, nofun, nofun⟩
  node _ := ⟨by simp [Known], Nat.le_refl _, Nat.le_refl _, List.nil_prefix,
    ⟨Nat.le_refl _, [], .nil, List.nil_prefix, .inl rfl⟩, nofun, nofun, nofun⟩
  holds := nofun

theorem Run.invariant (run : Run {} s) : ∃ h, Invariant s h :=
  (Invariant.initial.run run).imp fun _ => And.right

/-- A node has saved each term that it has won. -/
theorem Invariant.saved_of_led (I : Invariant s h) {t l} : Led h t l → t ≤ (s.node l).savedTerm
  | ⟨_, _, won⟩ => (I.holds l _ (I.global.elected won).said).1

end Raft
