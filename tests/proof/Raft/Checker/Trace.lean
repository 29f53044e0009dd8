import Raft.Model
/-!
# Traces of real nodes, and what it means that the model explains one

`tests/proof/traces` writes them. A step is one call of a `Node`, a `Replica` or a `Witness`, so it
can stand for several moves of the model.
-/
namespace Raft

/-- A real log: the position of its snapshot, and the entries after it. -/
structure Suffix where
  base : Position
  entries : Log

/-- The position is in the log, or its index is in the snapshot. -/
def Suffix.covers (log : Suffix) (p : Position) : Bool :=
  p.index ≤ log.base.index || (log.entries[p.index - log.base.index - 1]?).any (·.term = p.term)

/-- What the public methods of a real node show. -/
structure View where
  term : Nat
  vote : Option Nat
  role : Role
  commit : Nat
  log : Suffix
  config : Config
  mark : Position
  alone : Option Nat

/-- The committed entry after the first `index` entries, unless it is in the snapshot. -/
def View.committed (view : View) (index : Nat) : Option Entry :=
  if view.log.base.index ≤ index ∧ index < view.commit
  then view.log.entries[index - view.log.base.index]? else none

/-- What a restart would find. -/
structure Disk where
  term : Nat
  vote : Option Nat
  log : Suffix

/-- Figure 2: the disk has what the message promises. A saved vote may have moved on from the
candidate to the leader of the term. -/
def Disk.keeps (disk : Disk) : Message → Bool
  | .voteRequest term candidate _ => term < disk.term || (term = disk.term && disk.vote = candidate)
  | .vote term .. => term < disk.term || (term = disk.term && disk.vote.isSome)
  | .ack term _ p => p.term ≠ term || (term ≤ disk.term && disk.log.covers p)
  | _ => true

/-- A vote request, a vote or an acknowledgement, with the real disk at the time when it left. -/
structure Promise where
  message : Message
  disk : Disk

/-- A read that was answered from a state with the entries up to `index`. -/
structure AnsweredRead where
  id : Nat
  index : Nat

def Message.answers (answered : AnsweredRead) : Message → Bool
  | .readReady read => read.id = answered.id ∧ read.index = answered.index
  | _ => false

/-- Why a node took a step. It is a hint for the checker: no theorem depends on it. -/
inductive Input
  | other
  | restart
  /-- One real message, which can be two of the model. `matched` is the receiver's `match_index`
  of the sender after the step. -/
  | receive (messages : List Message) (matched : Option Nat)
  /-- The beginning of a read that is answered later in the trace. -/
  | read (read : AnsweredRead)

/-- One call of a real node. -/
structure Step where
  node : Nat
  input : Input
  /-- The node after the call. -/
  view : View
  /-- Its `durable_index`: a leader may count itself up to there. -/
  durable : Nat
  /-- The messages that the node had to send after this call, and that have left it since. -/
  sent : List Message
  promises : List Promise
  answered : List AnsweredRead
  /-- The indexes of snapshots that it has sent without compacting its log. -/
  offered : List Nat

variable [Cluster]

/-- The node of the model agrees with all that the real node shows. -/
def Shows (x : Node) (view : View) : Prop :=
  x.term = view.term ∧ x.vote = view.vote ∧ x.role = view.role ∧ x.commit = view.commit ∧
  Contains x.log view.log.base ∧ x.log.drop view.log.base.index = view.log.entries ∧
  (x.log ≠ [] → configOf x.log = view.config) ∧ x.mark = view.mark ∧ x.alone = view.alone

/-- The model has sent the messages of the step, and has confirmed its reads. -/
def Emits (net : List Message) (step : Step) : Prop :=
  (∀ message ∈ step.sent, message ∈ net) ∧
  (∀ read ∈ step.answered, ∃ message ∈ net, message.answers read)

/-- From the state `s` on, the model can reproduce each step of the trace, in order. -/
inductive Explains : State → List Step → Prop
  | nil {s} : Explains s []
  | cons {s s' step rest} : Run s s' → Shows (s'.node step.node) step.view → Emits s'.net step →
      Explains s' rest → Explains s (step :: rest)

end Raft
