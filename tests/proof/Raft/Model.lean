/-!
# The protocol of `raftbare`, and what is claimed about it

This file is all that you must read to know what is proven. "§" is a section of the Raft paper, and
"thesis" is Ongaro's dissertation. The rules name their functions in `core/src`.

* The network is the list of all messages that were ever sent. Each may arrive at any time, again and
  again, or never. None is forged. A vote and a call to a witness reach only the node that they name;
  the real ones name none, so that is a precondition of `handle_message`.
* A log is whole, from index 1. A snapshot is the prefix of a log that it stands for.
* What only serves progress is left open: who campaigns and when, when a leader steps down, and what
  it sends to whom. So every choice is safe, including that of the library.
* One call of the library is a few moves. A crash can come between any two moves.
* A witness is a node whose log stays empty. A server is a node whose `mark` stays zero.

Notation: `a <+: b` means that the list `a` is a prefix of `b`, `list[i]?` is the element after the
first `i`, if there is one, and `{ x with … }` is an updated copy.
-/
namespace Raft

/-! ## Logs and configurations -/

/-- The argument of `create_cluster`. It is the same on each node that calls it. -/
class Cluster where
  initialVoters : List Nat

/-- §6: a configuration is joint if `newVoters` is not empty. Learners do not matter here. -/
structure Config where
  voters : List Nat
  newVoters : List Nat
deriving DecidableEq

structure Entry where
  term : Nat
  config : Option Config
  /-- Anything else: the kind of the entry, and its learners. A `Node` never sees a command's bytes. -/
  data : Nat
deriving DecidableEq

abbrev Log := List Entry

structure Position where
  term : Nat
  index : Nat
deriving DecidableEq

/-- §5.4.1: `b` is at least as up-to-date as `a`. -/
def Position.le (a b : Position) : Prop := a.term < b.term ∨ (a.term = b.term ∧ a.index ≤ b.index)

def lastTerm (log : Log) : Nat := (log.getLast?.map (·.term)).getD 0
def endOf (log : Log) : Position := ⟨lastTerm log, log.length⟩

/-- The log has an entry with this index and term. Every log contains the position zero. -/
def Contains (log : Log) (p : Position) : Prop := endOf (log.take p.index) = p
deriving Decidable

/-- The longest common prefix. -/
def common : Log → Log → Log
  | a :: l, b :: m => if a = b then a :: common l m else []
  | _, _ => []

def Majority (voters nodes : List Nat) : Prop := voters.length < 2 * voters.countP (· ∈ nodes)

/-- §6, `is_majority`: a joint configuration needs both majorities. -/
def Quorum (c : Config) (nodes : List Nat) : Prop :=
  Majority c.voters nodes ∧ (c.newVoters ≠ [] → Majority c.newVoters nodes)

/-! ## Messages -/

/-- A linearizable read. `seqno` is the highest number that its leader had sent when it began, so it
is below the number in a `ReadToken`. -/
structure Read where
  id : Nat
  term : Nat
  seqno : Nat
  index : Nat
deriving DecidableEq

inductive Message
  | voteRequest (term candidate : Nat) (last : Position)
  | vote (term voter candidate : Nat)
  | append (term leader : Nat) (prev : Position) (entries : Log) (commit : Nat)
  /-- The reply to an `append` has a position instead of the paper's flag for success. -/
  | ack (term sender : Nat) (position : Position)
  /-- A snapshot has neither a term nor a sender: `handle_snapshot_installed` gets none. -/
  | snapshot (log : Log)
  /-- The sequence number that each call of a leader carries, and its echo in the reply. -/
  | ping (term seqno : Nat)
  | pong (term sender seqno : Nat)
  /-- To a witness: "store this position", and with `alone`: "let me go on alone from there". -/
  | mark (term leader witness seqno index : Nat) (alone : Bool)
  /-- From a witness: "I have stored this position". -/
  | marked (term witness index : Nat)
  /-- From a witness, in reply to the call `seqno`: "you may go on alone". -/
  | granted (term witness seqno : Nat)
  /-- A leader's note to itself: under a grant, it counts the witness up to `index`. -/
  | credit (term witness index : Nat)
  /-- To the application: `read_index` has returned a token, and `read_status` says `Ready`. -/
  | readBegun (read : Read)
  | readReady (read : Read)
deriving DecidableEq

/-- The message is a call of the leader `l` of term `t`. -/
def Message.isCall (t l : Nat) : Message → Bool
  | .append term leader .. | .mark term leader .. => term = t ∧ leader = l
  | _ => false

/-- The message lets the leader of term `t` count node `n` for the index `i`. -/
def Message.vouches (t i n : Nat) : Message → Bool
  | .ack term sender p => term = t ∧ sender = n ∧ p.term = t ∧ i ≤ p.index
  | .marked term witness index | .credit term witness index => term = t ∧ witness = n ∧ i ≤ index
  | _ => false

/-- The message shows that node `n` was still in the term of the read after that had begun. -/
def Message.confirms (read : Read) (n : Nat) : Message → Bool
  | .pong term sender seqno => term = read.term ∧ sender = n ∧ read.seqno < seqno
  | _ => false

/-! ## Nodes -/

inductive Role | follower | candidate | leader
deriving DecidableEq

/-- Whether a witness lets its leader go on alone. `since` is the number of the first request.
The library calls this `Grant`; its fourth state, `Releasing`, is `no`. -/
inductive Alone | no | asked (since : Nat) | granted
deriving DecidableEq

/-- One witness, as the leader of one term sees it (`witness/row.rs`). The library can make a row
anew within a term, and then bounds these indexes by the end of its log, its commit index and the
witness's match index. -/
structure Row where
  alone : Alone := .no
  /-- No call of this term has had a higher index. -/
  highest : Nat := 0
  /-- The highest index for which the witness has counted under a grant, beyond its position. -/
  counted : Nat := 0

structure Node where
  term : Nat := 0
  vote : Option Nat := none
  role : Role := .follower
  log : Log := []
  commit : Nat := 0
  /-- What is certain to survive a crash: a term, a vote in that term, and a prefix of `log`. -/
  savedTerm : Nat := 0
  savedVote : Option Nat := none
  stored : Log := []
  /-- Logs that were overwritten in memory. The disk may still hold parts of them. -/
  past : List Log := []
  /-- Of a leader: the highest sequence number that it has sent, and its witnesses. -/
  seqno : Nat := 0
  rows : Nat → Row := fun _ => {}
  /-- Of a witness, and stored at once: its one position, and the leader that goes on alone. -/
  mark : Position := ⟨0, 0⟩
  alone : Option Nat := none

def Node.committed (x : Node) : Log := x.log.take x.commit

/-- The index of the first entry of the node's own term. -/
def Node.termStart (x : Node) : Nat := x.log.countP (·.term < x.term) + 1

/-- §5.3, §7: keeps the log if it contains the last position of `new`, and else replaces it. -/
def Node.adopt (x : Node) (new : Log) (commit : Nat) : Node :=
  let x := { x with commit := max x.commit (min commit new.length) }
  if Contains x.log (endOf new) then x
  else { x with log := new, stored := common x.stored new, past := x.log :: x.past }

def Node.setRow (x : Node) (witness : Nat) (row : Row) : Node :=
  { x with rows := fun n => if n = witness then row else x.rows n }

/-- `Row::plan_call`: the calls that a witness may get. Index 0 is a heartbeat. A plain position
ends a grant, so it must not lie below an index for which the witness has counted. -/
def Row.MaySend (row : Row) (index : Nat) (alone : Bool) : Prop :=
  match row.alone with
  | .no => alone = false ∧ (index = 0 ∨ row.counted ≤ index)
  | .asked _ => alone = true ∧ index = row.highest
  | .granted => alone = false ∧ index = 0

variable [Cluster]

/-- The entry of `create_cluster`. Its `data` is how traces write a configuration without learners. -/
def firstEntry : Entry := ⟨0, some ⟨Cluster.initialVoters, []⟩, 2⟩

/-- §6: the latest configuration in the log is in force, committed or not. -/
def configOf (log : Log) : Config :=
  log.foldl (fun c e => e.config.getD c) ⟨Cluster.initialVoters, []⟩

/-- §6, `may_change_to` and `follow_committed_config`. A change may begin whenever the latest
configuration is not joint, even if that is not committed. The final configuration waits until the
joint one is committed, and with it an entry of the leader's own term. -/
def MayPropose (x : Node) : Option Config → Prop
  | none => True
  | some c =>
    let now := configOf x.log
    if now.newVoters = [] then c.voters = now.voters
    else c = ⟨now.newVoters, []⟩ ∧ lastTerm x.committed = x.term ∧
      ∀ e ∈ x.log.drop x.commit, e.config = none

/-! ## The rules -/

/-- `Move net me x y out`: node `me` can go from the state `x` to `y`, and send `out`.
In each rule, the lines that end in `→` are its conditions. -/
inductive Move (net : List Message) (me : Nat) (x : Node) : Node → List Message → Prop
  -- ### Terms and elections
  /-- Thesis §4.4, `create_cluster`. -/
  | bootstrap :
      x.role = .follower → x.log = [] →
      Move net me x { x with log := [firstEntry] } []
  /-- §5.1, `handle_term`: for any reason. So pre-votes and refusals need no messages here. -/
  | newTerm term :
      x.term < term →
      Move net me x { x with term, vote := none, role := .follower } []
  /-- §6, thesis §6.2, `step_down`: for any reason. -/
  | stepDown :
      Move net me x { x with role := .follower } []
  /-- §5.2, `start_election`: any node, even one that is not a voter. -/
  | campaign :
      Move net me x { x with term := x.term + 1, vote := some me, role := .candidate } []
  /-- §5.2, `stand_for_election`. -/
  | requestVotes :
      x.role = .candidate → x.savedTerm = x.term →
      Move net me x x [.voteRequest x.term me (endOf x.log)]
  /-- §5.2, `handle_request_vote_call`: a free vote goes to a candidate. -/
  | chooseVote candidate :
      x.vote = none →
      Move net me x { x with vote := some candidate } []
  /-- §5.4.1, `handle_request_vote_call`, `grant_vote`: the saved vote is sent, also to the node
  itself. The last two conditions are those of a witness (`Record::position_for`). A vote that
  waits for its write is a message that the network delays. -/
  | sendVote candidate last :
      .voteRequest x.term candidate last ∈ net →
      x.savedTerm = x.term → x.savedVote = some candidate → x.vote = some candidate →
      (endOf x.log).le last →
      x.mark.le last → (x.alone = none ∨ x.alone = some candidate ∨ x.mark.term < last.term) →
      Move net me x x [.vote x.term me candidate]
  /-- §5.2, `count_votes`. -/
  | win voters :
      x.role = .candidate → Quorum (configOf x.log) voters →
      (∀ n ∈ voters, .vote x.term n me ∈ net) →
      Move net me x { x with role := .leader, seqno := 0, rows := fun _ => {} } []

  -- ### Replication
  /-- §5.3, §6, `propose`. -/
  | propose config data :
      x.role = .leader → MayPropose x config →
      Move net me x { x with log := x.log ++ [⟨x.term, config, data⟩] } []
  /-- §5.3, thesis §10.2.1, `prepare_broadcast`, `send_repair`: any entries, even unstored ones. -/
  | replicate index count commit :
      x.role = .leader → commit ≤ x.commit →
      Move net me x x
        [.append x.term me (endOf (x.log.take index)) ((x.log.drop index).take count) commit]
  /-- §5.2, `handle_append_entries_call`. Unlike in the paper, the vote goes to the leader, whoever
  had it. So a node *can* send two votes in one term. -/
  | follow leader :
      (∃ m ∈ net, m.isCall x.term leader) →
      Move net me x { x with role := .follower, vote := some leader } []
  /-- §5.3, `append_entries`. It never replaces an entry that this node knows to be committed. -/
  | accept leader prev entries commit new :
      .append x.term leader prev entries commit ∈ net → x.role = .follower →
      Contains x.log prev → new = x.log.take prev.index ++ entries →
      (Contains x.log (endOf new) ∨ x.committed <+: new) →
      Move net me x (x.adopt new commit) []
  /-- §5.3, `acknowledge`. A position of another term is only a hint where to continue, so it may
  be any. A leader counts itself by such a message, too (`durable_index`). -/
  | acknowledge position :
      (position.term = x.term → x.savedTerm = x.term ∧ Contains x.stored position) →
      Move net me x x [.ack x.term me position]
  /-- §5.3, §5.4.2, `commit_index_of`: only an entry of the leader's own term is counted. -/
  | advanceCommit index voters :
      x.role = .leader → x.commit < index → Contains x.log ⟨x.term, index⟩ →
      Quorum (configOf x.log) voters → (∀ n ∈ voters, ∃ m ∈ net, m.vouches x.term index n) →
      Move net me x { x with commit := index } []

  -- ### Storage and crashes
  /-- Figure 2, `handle_hard_state_persisted`: the term and the vote are two writes. -/
  | saveTerm :
      x.savedTerm < x.term →
      Move net me x { x with savedTerm := x.term, savedVote := none } []
  /-- Figure 2, `handle_hard_state_persisted`: the vote follows its term. -/
  | saveVote :
      x.savedTerm = x.term →
      Move net me x { x with savedVote := x.vote } []
  /-- Thesis §10.2.1, `handle_log_persisted`. -/
  | store index :
      x.stored <+: x.log.take index →
      Move net me x { x with stored := x.log.take index } []
  /-- Figure 2, `Node::restart`. The disk has any log that the node ever had, cut anywhere after what
  was stored. The commit index may fall to zero. An unsaved term or vote is lost; if it happens to
  have reached the disk, that is a further `newTerm`, `chooseVote` or `follow`. -/
  | restart disk commit :
      x.stored <+: disk → (∃ old ∈ x.log :: x.past, disk <+: old) →
      commit ≤ x.commit → x.log.take commit <+: disk →
      Move net me x
        { x with
          role := .follower, log := disk, commit
          term := max x.savedTerm (lastTerm disk)
          vote := if x.savedTerm < lastTerm disk then none else x.savedVote } []

  -- ### Snapshots
  /-- §7, `Action::InstallSnapshot`: any node may offer committed entries, also to itself. -/
  | offerSnapshot index :
      index ≤ x.commit →
      Move net me x x [.snapshot (x.log.take index)]
  /-- §7, `handle_snapshot_installed`: at any time, whatever the term of its sender. The node first
  takes the term of the snapshot's last entry (`newTerm`). Only a follower replaces its log. A leader
  commits entries of its own term only by counting (`is_uncommitted_here`). -/
  | installSnapshot log :
      .snapshot log ∈ net → lastTerm log ≤ x.term →
      (Contains x.log (endOf log) ∨ x.role = .follower) →
      (x.role = .leader → lastTerm log = x.term → log.length ≤ x.commit) →
      Move net me x (x.adopt log log.length) []

  -- ### Linearizable reads
  /-- §8, `next_seqno`: the number of a call. -/
  | ping seqno :
      x.role = .leader →
      Move net me x { x with seqno := max x.seqno seqno } [.ping x.term seqno]
  /-- §8, `send_acknowledgement`: a reply repeats the number of a call of its own term. -/
  | pong seqno :
      .ping x.term seqno ∈ net →
      Move net me x x [.pong x.term me seqno]
  /-- §8, thesis §6.4, `read_index`. -/
  | beginRead id index :
      x.role = .leader → x.commit ≤ index → x.termStart ≤ index →
      Move net me x x [.readBegun ⟨id, x.term, x.seqno, index⟩]
  /-- §8, thesis §6.4, `read_status`: by the configuration that is in force now. -/
  | confirmRead read voters :
      .readBegun read ∈ net → x.role = .leader → x.term = read.term → read.index ≤ x.commit →
      Quorum (configOf x.log) voters → (∀ n ∈ voters, n = me ∨ ∃ m ∈ net, m.confirms read n) →
      Move net me x x [.readReady read]

  -- ### Witnesses: not in the paper; `core/src/witness.rs` explains them
  /-- `Row::plan_call`: a request is higher than all calls before it, so none of them can end it. -/
  | askAlone witness index :
      x.role = .leader → (x.rows witness).highest < index →
      Move net me x
        (x.setRow witness { x.rows witness with alone := .asked (x.seqno + 1), highest := index }) []
  /-- `Row::plan_call`: the leader stops relying on a grant, for any reason. -/
  | stopAlone witness :
      Move net me x (x.setRow witness { x.rows witness with alone := .no }) []
  /-- `Witnesses::next_call`. -/
  | callWitness witness seqno index alone :
      x.role = .leader → (x.rows witness).MaySend index alone →
      Move net me x
        { x.setRow witness { x.rows witness with highest := max (x.rows witness).highest index } with
          seqno := max x.seqno seqno }
        [.mark x.term me witness seqno index alone]
  /-- `Witness::follow`: the position only rises. At the same position, a grant can only end. -/
  | storeMark leader seqno index alone :
      .mark x.term leader me seqno index alone ∈ net → 0 < index →
      x.mark.le ⟨x.term, index⟩ → (x.mark = ⟨x.term, index⟩ → alone = false) →
      Move net me x { x with mark := ⟨x.term, index⟩, alone := if alone then some leader else none } []
  /-- `Witness::handle_message`: the reply to a call whose position is stored, or outdated. -/
  | answerMark leader seqno index alone :
      .mark x.term leader me seqno index alone ∈ net → x.mark.term = x.term → index ≤ x.mark.index →
      Move net me x x
        [if x.alone = none then .marked x.term me x.mark.index else .granted x.term me seqno]
  /-- `Row::record_reply`: a reply to an earlier call says nothing about this request. -/
  | takeGrant witness since seqno :
      x.role = .leader → (x.rows witness).alone = .asked since →
      .granted x.term witness seqno ∈ net → since ≤ seqno →
      Move net me x (x.setRow witness { x.rows witness with alone := .granted }) []
  /-- `Row::granted_index`: under a grant, the witness counts for entries on the leader's own disk. -/
  | credit witness index :
      x.role = .leader → (x.rows witness).alone = .granted → .ack x.term me ⟨x.term, index⟩ ∈ net →
      Move net me x
        (x.setRow witness { x.rows witness with counted := max (x.rows witness).counted index })
        [.credit x.term witness index]
  /-- `Row::record_reply`: the witness has stored a position that covers all for which it counted.
  The library compares no index here, because `Row::plan_call` ends a grant at the end of its disk. -/
  | endGrant witness index :
      .marked x.term witness index ∈ net → (x.rows witness).counted ≤ index →
      Move net me x (x.setRow witness { x.rows witness with counted := 0 }) []

/-- A cluster, with a node for each node ID. `{}` is its initial state. -/
structure State where
  node : Nat → Node := fun _ => {}
  net : List Message := []

def State.after (s : State) (me : Nat) (y : Node) (out : List Message) : State :=
  ⟨fun n => if n = me then y else s.node n, out ++ s.net⟩

/-- `Run s s'`: any number of moves, of any nodes, lead from `s` to `s'`. -/
inductive Run (s : State) : State → Prop
  | nil : Run s s
  | move {s' me y out} : Run s s' → Move s'.net me (s'.node me) y out → Run s (s'.after me y out)

/-! ## The claims

Each is about a reachable state `s`, and any state `s'` at the same time or later. -/

/-- Figure 3: no term ever has two leaders. -/
def ElectionSafety : Prop :=
  ∀ (s s' : State) (a b : Nat), Run {} s → Run s s' →
    (s.node a).role = .leader → (s'.node b).role = .leader → (s.node a).term = (s'.node b).term → a = b

/-- Figure 3: two logs with the same term at an index are equal up to that index. -/
def LogMatching : Prop :=
  ∀ (s s' : State) (a b index : Nat), Run {} s → Run s s' →
    endOf ((s.node a).log.take index) = endOf ((s'.node b).log.take index) →
    (s.node a).log.take index = (s'.node b).log.take index

/-- All that node `a` knows to be committed was committed in the term `t` or earlier. Either `a` has
committed it itself, as a leader, or no later term exists. A follower's own term would prove nothing,
because a snapshot can tell it of a commit in a later term. -/
def State.CommittedBy (s : State) (a t : Nat) : Prop :=
  let x := s.node a
  (x.role = .leader ∧ lastTerm x.committed = x.term ∧ x.term ≤ t) ∨ ∀ n, (s.node n).savedTerm ≤ t

/-- Figure 3: a leader has every entry that was committed in its own or an earlier term. -/
def LeaderCompleteness : Prop :=
  ∀ (s s' : State) (a b : Nat), Run {} s → Run s s' → (s'.node b).role = .leader →
    s.CommittedBy a (s'.node b).term → (s.node a).committed <+: (s'.node b).log

/-- Figure 3: no two nodes ever commit different entries at one index. -/
def StateMachineSafety : Prop :=
  ∀ (s s' : State) (a b index : Nat) (e e' : Entry), Run {} s → Run s s' →
    (s.node a).committed[index]? = some e → (s'.node b).committed[index]? = some e' → e = e'

/-- §8: a read includes every entry that any node knew to be committed before the read began. -/
def LinearizableReads : Prop :=
  ∀ (s s' : State) (a : Nat) (read : Read), Run {} s → Run s s' →
    .readBegun read ∉ s.net → .readReady read ∈ s'.net → (s.node a).commit ≤ read.index

end Raft
