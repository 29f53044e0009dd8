import Raft.Checker.Play
import Raft.Checker.Trace
/-!
# The moves behind a step

`plan` guesses them. Nothing here is trusted: a wrong guess can only reject a trace.

Writes are moves that the plan takes as late as it can, when a message or a commit needs them.
-/
namespace Raft
variable [Cluster] {s : State}

def Config.members (config : Config) : List Nat := config.voters ++ config.newVoters

/-! ## Storage -/

def saveTerm : Play s Unit := do
  let x ← current
  if x.savedTerm < x.term then move .saveTerm

def saveVote : Play s Unit := do
  saveTerm
  let x ← current
  if x.savedVote ≠ x.vote then move .saveVote

/-- Acknowledges a position, after the writes that this promises. -/
def acknowledge (position : Position) : Play s Unit := do
  let x ← current
  if position.term = x.term then
    saveTerm
    if x.stored.length < position.index then move (.store position.index)
  move (.acknowledge position)

/-! ## Leaders -/

/-- The members that the leader may count for this index. -/
def holders (index : Nat) : Play s (List Nat) := do
  let me ← self
  let notes ← notes
  return (configOf (← current).log).members.filter fun member =>
    index ≤ if member = me then notes.durable else notes.heard.matched.of member

def commitByCounting (index : Nat) : Play s Unit := do
  let voters ← holders index
  if (← self) ∈ voters then acknowledge (endOf ((← current).log.take index))
  move (.advanceCommit index voters)

/-- Commits the highest index up to `limit` that has a quorum, if there is one. -/
def commitUpTo (limit : Nat) : Play s Unit := do
  let x ← current
  for index in (List.range' (x.commit + 1) (limit - x.commit)).reverse do
    if Quorum (configOf x.log) (← holders index) ∧ Contains x.log ⟨x.term, index⟩ then
      return ← commitByCounting index

/-- A leader commits and proposes. It can do so before an input ends its term. -/
def lead (view : View) : Play s Unit := do
  let x ← current
  if x.role ≠ .leader then return
  commitUpTo view.commit
  if x.log.length < view.log.base.index then return
  let new := view.log.entries.drop (x.log.length - view.log.base.index)
  for entry in new.takeWhile (·.term = x.term) do
    move (.propose entry.config entry.data)
    commitUpTo view.commit

/-- A candidate votes for itself, and counts the votes that have reached it. -/
def win : Play s Unit := do
  let me ← self
  saveVote
  move .requestVotes
  move (.sendVote me (endOf (← current).log))
  move (.win (me :: (← heard).voters))

/-- The leader counts a witness for `index`, because that has answered the call `seqno` with a grant. -/
def credit (witness seqno index : Nat) : Play s Unit := do
  let x ← current
  if index ≤ (← heard).matched.of witness ∨ ¬ Contains x.log ⟨x.term, index⟩ then return
  if let .asked since := (x.rows witness).alone then move (.takeGrant witness since seqno)
  if index ≤ (← notes).durable then acknowledge ⟨x.term, index⟩
  move (.credit witness index)
  noteHeard fun heard => { heard with matched := heard.matched.raise witness index }

/-- Calls a witness, and begins or ends the request for a grant as the call shows. -/
def callWitness (witness seqno index : Nat) (alone : Bool) : Play s Unit := do
  let row := (← current).rows witness
  match row.alone, alone with
  | .no, false => pure ()
  | .asked _, true => if index ≠ row.highest then move (.askAlone witness index)
  | _, true => move (.askAlone witness index)
  | .granted, false => if index ≠ 0 then move (.stopAlone witness)
  | .asked since, false =>
    -- The leader can have taken a grant that has counted for nothing so far.
    let granted := (← heard).granted.of witness
    move (if index = 0 ∧ since ≤ granted then .takeGrant witness since granted else .stopAlone witness)
  move (.callWitness witness seqno index alone)

/-! ## Inputs -/

/-- Notes a reply of the current term. `matched` is the leader's index for its sender. -/
def hearReply (view : View) (matched : Option Nat) (message : Message) : Play s Unit := do
  let x ← current
  match message with
  | .vote term voter _ =>
    if term = x.term then noteHeard fun heard => { heard with voters := voter :: heard.voters }
  | .ack term sender ⟨entryTerm, index⟩ =>
    if term = x.term ∧ entryTerm = term then
      noteHeard fun heard => { heard with matched := heard.matched.raise sender index }
  | .marked term witness index =>
    if term = x.term then
      noteHeard fun heard => { heard with matched := heard.matched.raise witness index }
      let counted := (x.rows witness).counted
      if 0 < counted ∧ counted ≤ index then move (.endGrant witness index)
  | .pong term sender seqno =>
    if term = x.term then
      noteHeard fun heard => { heard with answered := heard.answered.raise sender seqno }
  | .granted term witness seqno =>
    if term = x.term ∧ x.role = .leader then
      noteHeard fun heard => { heard with granted := heard.granted.raise witness seqno }
      match matched with
      | some index => credit witness seqno index
      -- The commit that this reply has caused can have removed the witness or the leader.
      | none => if x.commit < view.commit then try credit witness seqno view.commit catch _ => pure ()
  | _ => pure ()

/-- Handles a call of the current term. -/
def hearCall (view : View) (message : Message) : Play s Unit := do
  let x ← current
  match message with
  | .voteRequest term candidate _ =>
    if term = x.term ∧ view.vote = candidate ∧ x.vote ≠ candidate then move (.chooseVote candidate)
  | .append term leader prev entries commit =>
    if term = x.term then
      move (.follow leader)
      if Contains x.log prev then move (.accept leader prev entries commit)
  | .mark term leader _ seqno index alone =>
    if term = x.term then
      move (.follow leader)
      if x.mark ≠ view.mark ∨ x.alone ≠ view.alone then move (.storeMark leader seqno index alone)
  | _ => pure ()

/-- Explains a new snapshot: as the node's own if it has committed that position, or else as one
that another node has offered. -/
def takeSnapshot (base : Position) : Play s Unit := do
  if base = (← notes).base then return
  let x ← current
  if base.index ≤ x.commit ∧ Contains x.log base then return ← move (.offerSnapshot base.index)
  let offered := (← network).findSome? fun
    | .snapshot log => if log.length = base.index ∧ endOf log = base then some log else none
    | _ => none
  move (.installSnapshot (offered.getD (x.log.take base.index)))

def enterTerm (view : View) : Play s Unit := do
  if (← current).term ≠ view.term then
    move (if view.role = .follower then .newTerm view.term else .campaign)
    noteHeard fun _ => {}

/-- A crash and a restart. The disk can have a snapshot, a term or a vote that the model has not
saved: the node was not told of that write, or no message has needed it. -/
def restart (view : View) : Play s Unit := do
  let base := view.log.base
  if (← current).role ≠ .follower then move .stepDown
  if (← current).term < base.term then move (.newTerm base.term)
  takeSnapshot base
  move (.restart ((← current).log.take base.index ++ view.log.entries) view.commit)
  noteHeard fun _ => {}
  enterTerm view
  let x ← current
  if let some vote := view.vote then
    if x.vote ≠ vote then move (if x.vote = none then .chooseVote vote else .follow vote)

def beginRead (read : AnsweredRead) : Play s Unit := do
  let x ← current
  move (.beginRead read.id read.index)
  noteHeard fun heard => { heard with reads := ⟨read.id, x.term, x.seqno, read.index⟩ :: heard.reads }

/-! ## Outputs -/

/-- Makes the move that sends `message`. Votes and the replies of witnesses answer one of `received`. -/
def send (received : List Message) (message : Message) : Play s Unit := do
  match message with
  | .voteRequest .. =>
    saveVote
    move .requestVotes
  | .vote .. =>
    saveVote
    for request in received do
      if let .voteRequest _ candidate last := request then move (.sendVote candidate last)
  | .append _ _ prev entries commit => move (.replicate prev.index entries.length commit)
  | .ack _ _ position => acknowledge position
  | .ping _ seqno => move (.ping seqno)
  | .pong _ _ seqno => move (.pong seqno)
  | .mark _ _ witness seqno index alone => callWitness witness seqno index alone
  | .marked .. | .granted .. =>
    saveTerm
    for call in received do
      if let .mark _ leader _ seqno index alone := call then move (.answerMark leader seqno index alone)
  | _ => pure ()

def confirmRead (answered : AnsweredRead) : Play s Unit := do
  let me ← self
  let heard ← heard
  let some read := heard.reads.find? (·.id = answered.id) | throw "answers a read of another term"
  let voters := (configOf (← current).log).members.filter fun member =>
    member = me ∨ read.seqno < heard.answered.of member
  move (.confirmRead read voters)
  noteHeard fun heard => { heard with reads := heard.reads.filter (·.id ≠ read.id) }

/-! ## A whole step -/

/-- The change of state in a step that is not a restart, in the order in which `Node` works. -/
def advance (step : Step) (received : List Message) (matched : Option Nat) : Play s Unit := do
  let view := step.view
  -- In a new term, the index can belong to another log.
  if (← current).term = view.term then note fun notes => { notes with durable := step.durable }
  received.forM (hearReply view matched)
  lead view
  if received.isEmpty ∧ view.log.base.index = 0 ∧ (← current).log.isEmpty ∧ ¬ view.log.entries.isEmpty then
    move .bootstrap
  enterTerm view
  if view.role = .follower ∧ (← current).role ≠ .follower then move .stepDown
  received.forM (hearCall view)
  takeSnapshot view.log.base
  if view.role = .leader ∧ (← current).role ≠ .leader then
    win
    note fun notes => { notes with durable := step.durable }
    lead view
  -- `lead` has found no way to this commit. The attempt fails, and says why.
  if view.role = .leader ∧ (← current).commit < view.commit then commitByCounting view.commit

def plan (step : Step) : Play s Unit := do
  let (received, matched) := match step.input with
    | .receive messages matched => (messages, matched)
    | _ => ([], none)
  if let .read read := step.input then beginRead read
  if let .restart := step.input then restart step.view else advance step received matched
  note fun notes => { notes with base := step.view.log.base, durable := step.durable }
  step.sent.forM (send received)
  step.answered.forM confirmRead
  for index in step.offered do move (.offerSnapshot index)

end Raft
