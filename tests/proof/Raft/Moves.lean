import Raft.Model
/-!
# The moves of the model as programs

Each program returns the proof of its move, so no program can leave the model. The examples and the
checker are built from them.
-/
namespace Raft
variable [Cluster]

theorem Run.trans {a b c : State} (first : Run a b) (second : Run b c) : Run a c := by
  induction second with
  | nil => exact first
  | move _ move ih => exact .move ih move

instance {a b : Position} : Decidable (a.le b) := by unfold Position.le; infer_instance
instance {c q} : Decidable (Quorum c q) := by unfold Quorum Majority; infer_instance
instance {x c} : Decidable (MayPropose x c) := by cases c <;> unfold MayPropose <;> infer_instance
instance {row : Row} {index alone} : Decidable (row.MaySend index alone) := by
  unfold Row.MaySend; split <;> infer_instance

/-- A rule of `Move`, with its arguments. -/
inductive Rule
  | bootstrap
  | newTerm (term : Nat)
  | stepDown
  | campaign
  | requestVotes
  | chooseVote (candidate : Nat)
  | sendVote (candidate : Nat) (last : Position)
  | win (voters : List Nat)
  | propose (config : Option Config) (data : Nat)
  | replicate (index count commit : Nat)
  | follow (leader : Nat)
  | accept (leader : Nat) (prev : Position) (entries : Log) (commit : Nat)
  | acknowledge (position : Position)
  | advanceCommit (index : Nat) (voters : List Nat)
  | saveTerm
  | saveVote
  | store (index : Nat)
  | restart (disk : Log) (commit : Nat)
  | offerSnapshot (index : Nat)
  | installSnapshot (log : Log)
  | ping (seqno : Nat)
  | pong (seqno : Nat)
  | beginRead (id index : Nat)
  | confirmRead (read : Read) (voters : List Nat)
  | askAlone (witness index : Nat)
  | stopAlone (witness : Nat)
  | callWitness (witness seqno index : Nat) (alone : Bool)
  | storeMark (leader seqno index : Nat) (alone : Bool)
  | answerMark (leader seqno index : Nat) (alone : Bool)
  | takeGrant (witness since seqno : Nat)
  | credit (witness index : Nat)
  | endGrant (witness index : Nat)

/-- Decides the condition that `next` needs. If it is false, the error is `fault`. -/
@[macro_inline] def need (fault : String) {p : Prop} {α} [Decidable p] (next : p → Except String α) :
    Except String α := if holds : p then next holds else throw fault

/-- A move from the state `x`. -/
structure Moved (net : List Message) (me : Nat) (x : Node) where
  {y : Node} {out : List Message}
  move : Move net me x y out

/-- Applies a rule, or says which of its conditions the node violates. -/
def Rule.apply (net : List Message) (me : Nat) (x : Node) : Rule → Except String (Moved net me x)
  | .bootstrap =>
    need "bootstraps, but is not a follower" fun role =>
    need "bootstraps, but has a log" fun empty =>
    pure ⟨.bootstrap role empty⟩
  | .newTerm term =>
    need "lowers its term" fun higher =>
    pure ⟨.newTerm term higher⟩
  | .stepDown => pure ⟨.stepDown⟩
  | .campaign => pure ⟨.campaign⟩
  | .requestVotes =>
    need "requests votes, but is not a candidate" fun role =>
    need "requests votes in a term that is not saved" fun saved =>
    pure ⟨.requestVotes role saved⟩
  | .chooseVote candidate =>
    need "votes twice in a term" fun free =>
    pure ⟨.chooseVote candidate free⟩
  | .sendVote candidate last =>
    need "votes without a request" fun request =>
    need "votes in a term that is not saved" fun savedTerm =>
    need "sends a vote that is not saved" fun savedVote =>
    need "votes twice in a term" fun vote =>
    need "votes for a log that is behind its own" fun log =>
    need "as a witness, votes for a log that is behind its position" fun mark =>
    need "as a witness, votes for another server than the one that went on alone" fun alone =>
    pure ⟨.sendVote candidate last request savedTerm savedVote vote log mark alone⟩
  | .win voters =>
    need "leads, but was not a candidate" fun role =>
    need "leads without a quorum of votes" fun quorum =>
    need "counts a vote that was not sent" fun votes =>
    pure ⟨.win voters role quorum votes⟩
  | .propose config data =>
    need "proposes, but does not lead" fun role =>
    need "proposes a configuration that may not follow yet" fun may =>
    pure ⟨.propose config data role may⟩
  | .replicate index count commit =>
    need "sends entries, but does not lead" fun role =>
    need "announces more than is committed" fun committed =>
    pure ⟨.replicate index count commit role committed⟩
  | .follow leader =>
    need "follows a node that has not called" fun call =>
    pure ⟨.follow leader call⟩
  | .accept leader prev entries commit =>
    need "accepts a call that was not sent" fun call =>
    need "accepts entries, but is not a follower" fun role =>
    need "accepts entries that do not continue its log" fun consistent =>
    need "replaces committed entries" fun keeps =>
    pure ⟨.accept leader prev entries commit (x.log.take prev.index ++ entries)
      call role consistent rfl keeps⟩
  | .acknowledge position =>
    need "acknowledges a position that is not stored" fun stored =>
    pure ⟨.acknowledge position stored⟩
  | .advanceCommit index voters =>
    need "commits by counting, but does not lead" fun role =>
    need "lowers its commit index" fun higher =>
    need "commits an entry of an older term by counting" fun ownTerm =>
    need "commits without a quorum" fun quorum =>
    need "counts an entry that was not acknowledged" fun acks =>
    pure ⟨.advanceCommit index voters role higher ownTerm quorum acks⟩
  | .saveTerm =>
    need "saves a term again" fun higher =>
    pure ⟨.saveTerm higher⟩
  | .saveVote =>
    need "saves a vote before its term" fun saved =>
    pure ⟨.saveVote saved⟩
  | .store index =>
    need "stores less than before" fun more =>
    pure ⟨.store index more⟩
  | .restart disk commit =>
    need "has lost stored entries" fun stored =>
    need "restarts with a log that it never had" fun had =>
    need "restarts with a higher commit index" fun lower =>
    need "restarts with a commit index beyond its log" fun within =>
    pure ⟨.restart disk commit stored had lower within⟩
  | .offerSnapshot index =>
    need "takes a snapshot of entries that are not committed" fun committed =>
    pure ⟨.offerSnapshot index committed⟩
  | .installSnapshot log =>
    need "installs a snapshot that nobody has taken" fun offered =>
    need "installs a snapshot, but stays below the term of its last entry" fun term =>
    need "replaces its log by a snapshot, but is not a follower" fun role =>
    need "commits an entry of its own term by a snapshot" fun counted =>
    pure ⟨.installSnapshot log offered term role counted⟩
  | .ping seqno =>
    need "calls, but does not lead" fun role =>
    pure ⟨.ping seqno role⟩
  | .pong seqno =>
    need "replies to a number that was not sent in its term" fun call =>
    pure ⟨.pong seqno call⟩
  | .beginRead id index =>
    need "begins a read, but does not lead" fun role =>
    need "reads below its commit index" fun commit =>
    need "reads below the first entry of its term" fun start =>
    pure ⟨.beginRead id index role commit start⟩
  | .confirmRead read voters =>
    need "confirms a read that has not begun" fun begun =>
    need "confirms a read, but does not lead" fun role =>
    need "confirms a read of another term" fun term =>
    need "confirms a read beyond its commit index" fun commit =>
    need "confirms a read without a quorum" fun quorum =>
    need "confirms a read by a call that is older" fun replies =>
    pure ⟨.confirmRead read voters begun role term commit quorum replies⟩
  | .askAlone witness index =>
    need "asks a witness, but does not lead" fun role =>
    need "asks for a grant that an earlier call can end" fun higher =>
    pure ⟨.askAlone witness index role higher⟩
  | .stopAlone witness => pure ⟨.stopAlone witness⟩
  | .callWitness witness seqno index alone =>
    need "calls a witness, but does not lead" fun role =>
    need "sends a position that can end a grant below what it has counted" fun may =>
    pure ⟨.callWitness witness seqno index alone role may⟩
  | .storeMark leader seqno index alone =>
    need "as a witness, stores a position that was not sent" fun call =>
    need "as a witness, stores a heartbeat" fun positive =>
    need "as a witness, lowers its position" fun rises =>
    need "as a witness, renews a grant at the same position" fun ends =>
    pure ⟨.storeMark leader seqno index alone call positive rises ends⟩
  | .answerMark leader seqno index alone =>
    need "as a witness, answers a call that was not sent" fun call =>
    need "as a witness, answers for an older term" fun term =>
    need "as a witness, answers a call before it has stored it" fun stored =>
    pure ⟨.answerMark leader seqno index alone call term stored⟩
  | .takeGrant witness since seqno =>
    need "takes a grant, but does not lead" fun role =>
    need "takes a grant for which it has not asked" fun asked =>
    need "takes a grant that was not sent" fun granted =>
    need "takes the reply to an earlier call for a grant" fun later =>
    pure ⟨.takeGrant witness since seqno role asked granted later⟩
  | .credit witness index =>
    need "counts a witness, but does not lead" fun role =>
    need "counts a witness without a grant" fun granted =>
    need "counts a witness beyond its own disk" fun stored =>
    pure ⟨.credit witness index role granted stored⟩
  | .endGrant witness index =>
    need "takes a position that the witness has not confirmed" fun marked =>
    need "takes a grant for ended below what it has counted" fun covers =>
    pure ⟨.endGrant witness index marked covers⟩

/-- A state that can be reached from `s`. -/
abbrev Reached (s : State) := { s' // Run s s' }

/-- Lets the node `me` make one more move. -/
def Reached.step {s : State} (now : Reached s) (me : Nat) (rule : Rule) : Except String (Reached s) := do
  let moved ← rule.apply now.val.net me (now.val.node me)
  return ⟨_, now.property.move moved.move⟩

end Raft
