import Raft.Moves
/-!
# The claims are not empty

A model in which nothing can happen would be safe too. These runs commit, change the voters, read and
use a grant. The others lose a vote, and show why two conditions cannot be dropped.
-/
namespace Raft.Examples

instance : Cluster := ⟨[1, 2, 3]⟩

/-- Moves in order, each with its node. -/
abbrev Script := List (Nat × Rule)

/-- Each move of the script is allowed, and `p` is true afterwards. -/
def leadsTo (s : State) (script : Script) (p : State → Prop) [DecidablePred p] : Bool :=
  let last : Except String (Reached s) := script.foldlM (fun now move => now.step move.1 move.2) ⟨s, .nil⟩
  last.toOption.any (p ·.val)

theorem reachable {s} (script) {p : State → Prop} [DecidablePred p] (ok : leadsTo s script p) :
    ∃ s', Run s s' ∧ p s' := by
  obtain ⟨⟨s', run⟩, _, holds⟩ := (Option.any_eq_true ..).1 ok
  exact ⟨s', run, of_decide_eq_true holds⟩

def moves (me : Nat) (rules : List Rule) : Script := rules.map (me, ·)

/-- Node `c`, whose log ends at `last`, campaigns and votes for itself. -/
def stand (c : Nat) (last : Position) : Script :=
  moves c [.campaign, .saveTerm, .saveVote, .requestVotes, .sendVote c last]

/-- Node `c` wins `term` with the vote of `voter`. -/
def elect (c voter term : Nat) (last : Position) : Script :=
  stand c last ++ moves voter [.newTerm term, .chooseVote c, .saveTerm, .saveVote, .sendVote c last] ++
    moves c [.win [c, voter]]

/-- Node `n` stores and acknowledges its log up to `last`. -/
def sync (n : Nat) (last : Position) : Script := moves n [.store last.index, .acknowledge last]

/-- The follower `n` gets entries that end at `last`. -/
def copy (leader n : Nat) (prev : Position) (entries : Log) (last : Position) : Script :=
  [(leader, .replicate prev.index entries.length 0), (n, .accept leader prev entries 0)] ++ sync n last

def start : Script := [(1, .bootstrap)] ++ elect 1 2 1 ⟨0, 1⟩
def command (term data : Nat) : Entry := ⟨term, none, data⟩
def joint : Entry := ⟨1, some ⟨[1, 2, 3], [4]⟩, 0⟩
def final : Entry := ⟨1, some ⟨[4], []⟩, 0⟩

/-- Node 1 hands the cluster to node 4, which then leads and commits. -/
theorem commits_after_a_change : ∃ s, Run {} s ∧
    (s.node 4).committed = [firstEntry, joint, final, command 2 42] :=
  reachable (start ++ [(1, .propose joint.config 0)] ++ sync 1 ⟨1, 2⟩ ++ moves 4 [.newTerm 1, .saveTerm] ++
    copy 1 2 ⟨0, 0⟩ [firstEntry, joint] ⟨1, 2⟩ ++ copy 1 4 ⟨0, 0⟩ [firstEntry, joint] ⟨1, 2⟩ ++
    moves 1 [.advanceCommit 2 [1, 2, 4], .propose final.config 0] ++ copy 1 4 ⟨1, 2⟩ [final] ⟨1, 3⟩ ++
    stand 4 ⟨1, 3⟩ ++ moves 4 [.win [4], .propose none 42] ++ sync 4 ⟨2, 4⟩ ++ [(4, .advanceCommit 4 [4])])
    (by decide +kernel)

/-- Node 2 is a witness. Under its grant, node 1 commits beyond the witness's position, and reads. -/
theorem commits_and_reads_alone : ∃ s, Run {} s ∧
    (s.node 2).mark = ⟨1, 2⟩ ∧ (s.node 1).commit = 3 ∧ .readReady ⟨7, 1, 1, 3⟩ ∈ s.net :=
  reachable (start ++ moves 1 [.propose none 10, .askAlone 2 2, .callWitness 2 1 2 true] ++
    moves 2 [.storeMark 1 1 2 true, .answerMark 1 1 2 true] ++
    moves 1 [.takeGrant 2 1 1, .propose none 11] ++ sync 1 ⟨1, 3⟩ ++
    moves 1 [.credit 2 3, .advanceCommit 3 [1, 2], .beginRead 7 3, .ping 2] ++
    [(2, .pong 2), (1, .confirmRead ⟨7, 1, 1, 3⟩ [1, 2])])
    (by decide +kernel)

/-- A crash loses a term and a vote, and the node then votes for another candidate in that term. -/
theorem loses_an_unsaved_vote : ∃ s, Run {} s ∧ (s.node 2).term = 1 ∧ (s.node 2).vote = some 3 ∧
    ∃ s', Run s s' ∧ .vote 1 2 1 ∈ s'.net :=
  have ⟨s, run, term, vote, rest⟩ := reachable (s := {}) (moves 2 [.newTerm 1, .chooseVote 3])
    (p := fun s => (s.node 2).term = 1 ∧ (s.node 2).vote = some 3 ∧
      leadsTo s ((2, .restart [] 0) :: start) (.vote 1 2 1 ∈ ·.net))
    (by decide +kernel)
  ⟨s, run, term, vote, reachable _ rest⟩

/-- Figure 8, (a) to (c): in term 3, node 1 knows that a quorum has its entry of term 1. -/
def figure8 : Script :=
  start ++ moves 1 [.propose none 10, .store 2] ++ moves 3 [.bootstrap, .newTerm 1] ++ elect 3 2 2 ⟨0, 1⟩ ++
    [(3, .propose none 30), (1, .newTerm 2)] ++ elect 1 2 3 ⟨1, 2⟩ ++
    copy 1 2 ⟨0, 0⟩ [firstEntry, command 1 10] ⟨1, 2⟩ ++ sync 1 ⟨1, 2⟩

/-- Figure 8 (d): node 3 commits its own entry at that index. -/
def overwrite : Script :=
  [(3, .newTerm 3)] ++ elect 3 2 4 ⟨2, 2⟩ ++ [(3, .propose none 0)] ++ sync 3 ⟨4, 3⟩ ++
    copy 3 2 ⟨0, 1⟩ [command 2 30, command 4 0] ⟨4, 3⟩ ++ [(3, .advanceCommit 3 [2, 3])]

/-- §5.4.2: the model would be unsafe if a leader counted an entry of an older term. -/
theorem older_terms_must_not_count : ∃ s, Run {} s ∧
    ((s.node 1).role = .leader ∧ (s.node 1).log[1]? = some (command 1 10) ∧
      Quorum (configOf (s.node 1).log) [1, 2] ∧ ∀ n ∈ [1, 2], .ack (s.node 1).term n ⟨1, 2⟩ ∈ s.net) ∧
    ∃ s', Run s s' ∧ (s'.node 3).committed[1]? = some (command 2 30) :=
  have ⟨s, run, counted, rest⟩ := reachable (s := {}) figure8
    (p := fun s => ((s.node 1).role = .leader ∧ (s.node 1).log[1]? = some (command 1 10) ∧
        Quorum (configOf (s.node 1).log) [1, 2] ∧ ∀ n ∈ [1, 2], .ack (s.node 1).term n ⟨1, 2⟩ ∈ s.net) ∧
      leadsTo s overwrite fun s' => (s'.node 3).committed[1]? = some (command 2 30))
    (by decide +kernel)
  ⟨s, run, counted, reachable _ rest⟩

/-- After that, a snapshot tells a node in term 2 of a commit that the leader of term 3 lacks. So
`LeaderCompleteness` cannot go by the term of the node that knows of a commit. -/
theorem snapshot_from_a_later_term : ∃ s, Run {} s ∧ (s.node 1).role = .leader ∧
    (s.node 5).term ≤ (s.node 1).term ∧ ¬ (s.node 5).committed <+: (s.node 1).log :=
  reachable (figure8 ++ overwrite ++ [(3, .offerSnapshot 2)] ++
    moves 5 [.newTerm 2, .installSnapshot [firstEntry, command 2 30]])
    (by decide +kernel)

end Raft.Examples
