import Raft.Checker.Trace
/-!
# The text of a step

A step is a line of decimal numbers, each followed by one space or by the end of the line. Fields
come in the order of their declaration. A list begins with its length, and a variant with its tag.
`traces/src/text.rs` writes this format.
-/
namespace Raft.Parser

/-- Reads a line. The state is the offset of the next byte. -/
abbrev Parser := ReaderT ByteArray (EStateM String Nat)

/-- Reads the digits from `offset` on, after those that have given `value`. -/
def digits (line : ByteArray) (offset value : Nat) : EStateM.Result String Nat Nat :=
  if inside : offset < line.size then
    let byte := line[offset]
    if byte = ' '.toUInt8 ∨ byte = '\n'.toUInt8 then .ok value (offset + 1)
    else if byte < '0'.toUInt8 ∨ '9'.toUInt8 < byte then .error "expected a digit" offset
    else digits line (offset + 1) (10 * value + (byte - '0'.toUInt8).toNat)
  else .error "the line ends early" offset

def number : Parser Nat := fun line offset => digits line offset 0

def flag : Parser Bool := return (← number) ≠ 0

def option {α} (item : Parser α) : Parser (Option α) := do
  if ← flag then some <$> item else pure none

def list {α} (item : Parser α) : Parser (List α) := do
  let mut items := #[]
  for _ in [:← number] do items := items.push (← item)
  return items.toList

def position : Parser Position := return { term := ← number, index := ← number }

def config : Parser Config := return { voters := ← list number, newVoters := ← list number }

/-- An entry, and how often it repeats. -/
def run : Parser Log := do
  let entry : Entry := { term := ← number, config := ← option config, data := ← number }
  return List.replicate (← number) entry

def entries : Parser Log := return (← list run).flatten

def suffix : Parser Suffix := return { base := ← position, entries := ← entries }

def message : Parser Message := do
  match ← number with
  | 0 => return .voteRequest (← number) (← number) (← position)
  | 1 => return .vote (← number) (← number) (← number)
  | 2 => return .append (← number) (← number) (← position) (← entries) (← number)
  | 3 => return .ack (← number) (← number) (← position)
  | 4 => return .ping (← number) (← number)
  | 5 => return .pong (← number) (← number) (← number)
  | 6 => return .mark (← number) (← number) (← number) (← number) (← number) (← flag)
  | 7 => return .marked (← number) (← number) (← number)
  | 8 => return .granted (← number) (← number) (← number)
  | tag => throw s!"no message has the tag {tag}"

def answeredRead : Parser AnsweredRead := return { id := ← number, index := ← number }

def input : Parser Input := do
  match ← number with
  | 0 => return .other
  | 1 => return .restart
  | 2 => return .receive (← list message) (← option number)
  | 3 => return .read (← answeredRead)
  | tag => throw s!"no input has the tag {tag}"

def role : Parser Role := do
  match ← number with
  | 0 => return .follower
  | 1 => return .candidate
  | 2 => return .leader
  | tag => throw s!"no role has the tag {tag}"

def view : Parser View := return {
  term := ← number, vote := ← option number, role := ← role, commit := ← number, log := ← suffix
  config := ← config, mark := ← position, alone := ← option number }

def disk : Parser Disk := return { term := ← number, vote := ← option number, log := ← suffix }

def promise : Parser Promise := return { message := ← message, disk := ← disk }

def step : Parser Step := return {
  node := ← number, input := ← input, view := ← view, durable := ← number
  sent := ← list message, promises := ← list promise, answered := ← list answeredRead
  offered := ← list number }

/-- The line before the steps of a trace. -/
structure Header where
  seed : Nat
  initialVoters : List Nat
  steps : Nat

def header : Parser Header :=
  return { seed := ← number, initialVoters := ← list number, steps := ← number }

/-- Parses a whole line, with its line break. -/
def parse {α} (parser : Parser α) (line : String) : Except String α :=
  match parser line.toUTF8 0 with
  | .ok value offset =>
    if offset = line.utf8ByteSize then pure value else throw s!"byte {offset}: expected the end of the line"
  | .error fault offset => throw s!"byte {offset}: {fault}"

end Raft.Parser
