import Raft.Checker.Parser
import Raft.Checker.Replay
/-!
# The checker as a program

It replays the traces on its standard input, and fails if one is rejected, or if the accepted ones
leave out a move of the model. With `--first`, it ends at the first rejection.
-/
open Raft

structure Totals where
  traces : Nat := 0
  rejected : Nat := 0
  /-- The steps and the moves of the accepted traces. -/
  steps : Nat := 0
  moves : Counts := .zero

def Totals.summary (totals : Totals) : String :=
  s!"{totals.traces} traces, {totals.rejected} rejected, {totals.steps} steps accepted"

def parseLine {α} (parser : Parser.Parser α) (line : String) : IO α :=
  match Parser.parse parser line with
  | .ok value => pure value
  | .error fault => throw (.userError s!"cannot read a trace, {fault}: {line}")

/-- Reads the steps of one trace, replays them, and prints a rejection. -/
def checkTrace (input : IO.FS.Stream) (header : Parser.Header) (totals : Totals) : IO Totals := do
  let mut steps := #[]
  for _ in [:header.steps] do steps := steps.push (← parseLine Parser.step (← input.getLine))
  let _ : Cluster := ⟨header.initialVoters⟩
  let totals := { totals with traces := totals.traces + 1 }
  match replay steps.toList with
  | .ok moves =>
    return { totals with steps := totals.steps + steps.size, moves := totals.moves.zipWith (· + ·) moves }
  | .error { number, node, fault } =>
    IO.println s!"rejected: seed {header.seed}, step {number}: node {node} {fault}"
    return { totals with rejected := totals.rejected + 1 }

/-- Prints how often each move was taken, the rarest first. Returns whether all were taken. -/
def reportMoves (moves : Counts) : IO Bool := do
  let rows := (Rule.names.zip moves).qsort (·.2 < ·.2)
  for (name, count) in rows do
    IO.println s!"  {name}: {if count = 0 then "never taken; replay more traces" else toString count}"
  return moves.all (· > 0)

/-- The number of traces between two lines of progress. -/
def progressInterval : Nat := 500

def main (arguments : List String) : IO UInt32 := do
  let input ← IO.getStdin
  let mut totals : Totals := {}
  repeat
    let line ← input.getLine
    if line.isEmpty then break
    totals ← checkTrace input (← parseLine Parser.header line) totals
    if totals.rejected > 0 ∧ "--first" ∈ arguments then return 1
    if totals.traces % progressInterval = 0 then
      IO.println s!"so far: {totals.summary}"
      (← IO.getStdout).flush
  IO.println "moves:"
  let tookAll ← reportMoves totals.moves
  IO.println totals.summary
  return if totals.rejected = 0 ∧ tookAll then 0 else 1
