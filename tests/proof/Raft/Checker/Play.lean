import Raft.Moves
/-!
# Programs that make moves

A `Play` can change the state of the model only through `move`. It also counts the moves, and keeps
notes on what has reached the real node.
-/
namespace Raft

/-- The names of the rules, in the order of their declaration. -/
def Rule.names : Array String := #[
  "bootstrap", "newTerm", "stepDown", "campaign", "requestVotes", "chooseVote", "sendVote", "win",
  "propose", "replicate", "follow", "accept", "acknowledge", "advanceCommit", "saveTerm",
  "saveVote", "store", "restart", "offerSnapshot", "installSnapshot", "ping", "pong", "beginRead",
  "confirmRead", "askAlone", "stopAlone", "callWitness", "storeMark", "answerMark", "takeGrant",
  "credit", "endGrant"]

/-- A rule without a name would not be counted. -/
theorem Rule.has_name (rule : Rule) : rule.ctorIdx < Rule.names.size := by
  cases rule <;> exact Nat.le_of_ble_eq_true rfl

/-- How often each rule was applied, in the order of `Rule.names`. -/
abbrev Counts := Array Nat

def Counts.zero : Counts := Rule.names.map fun _ => 0

/-- The highest number from each node. -/
abbrev Highest := List (Nat × Nat)

def Highest.of (highest : Highest) (node : Nat) : Nat := (highest.lookup node).getD 0

def Highest.raise (highest : Highest) (node value : Nat) : Highest :=
  (node, max value (highest.of node)) :: highest.filter (·.1 ≠ node)

/-- The replies that have reached a real node in its current term. The model would let it count any
reply that was ever sent. The checker lets it count only these. -/
structure Heard where
  voters : List Nat := []
  matched : Highest := []
  answered : Highest := []
  /-- The calls that witnesses have answered with a grant. -/
  granted : Highest := []
  reads : List Read := []

/-- What the checker remembers of a real node between its steps. -/
structure Notes where
  heard : Heard := {}
  /-- The position of its snapshot, and its `durable_index`. -/
  base : Position := ⟨0, 0⟩
  durable : Nat := 0

variable [Cluster]

structure Progress (s : State) where
  now : Reached s
  notes : Notes
  counts : Counts

/-- A program that makes moves of one node from the state `s` on, or fails with a reason. -/
abbrev Play (s : State) := ReaderT Nat (EStateM String (Progress s))

variable {s : State}

/-- The ID of the node that moves. -/
def self : Play s Nat := read

/-- That node in the model. -/
def current : Play s Node := return (← get).now.val.node (← self)

def network : Play s (List Message) := return (← get).now.val.net

def notes : Play s Notes := return (← get).notes

def heard : Play s Heard := return (← notes).heard

def note (change : Notes → Notes) : Play s Unit :=
  modify fun progress => { progress with notes := change progress.notes }

def noteHeard (change : Heard → Heard) : Play s Unit :=
  note fun notes => { notes with heard := change notes.heard }

def move (rule : Rule) : Play s Unit := do
  match (← get).now.step (← self) rule with
  | .error fault => throw fault
  | .ok now =>
    modify fun progress => { progress with now, counts := progress.counts.modify rule.ctorIdx (· + 1) }

end Raft
