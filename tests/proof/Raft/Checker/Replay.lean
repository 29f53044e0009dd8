import Raft.Checker.Plan
/-!
# The checker

It makes the planned moves of each step, and compares the result with the real node.
-/
namespace Raft
variable [Cluster]

instance {x view} : Decidable (Shows x view) := by unfold Shows; infer_instance
instance {net step} : Decidable (Emits net step) := by unfold Emits; infer_instance

/-- Says why `Shows x view` is false. -/
def difference (x : Node) (view : View) : String :=
  if x.term ≠ view.term then s!"has the term {view.term}, and the model {x.term}"
  else if x.vote ≠ view.vote then s!"has the vote {view.vote}, and the model {x.vote}"
  else if x.commit ≠ view.commit then s!"has the commit index {view.commit}, and the model {x.commit}"
  else if x.role ≠ view.role then "has another role than the model"
  else if x.mark ≠ view.mark ∨ x.alone ≠ view.alone then "as a witness, has another record than the model"
  else "has another log or configuration than the model"

/-- The progress that a step has made, with the proof that the model explains the step. -/
structure Explained (s : State) (step : Step) extends Progress s where
  shows : Shows (now.val.node step.node) step.view
  emits : Emits now.val.net step

def explain (s : State) (notes : Notes) (counts : Counts) (step : Step) :
    Except String (Explained s step) :=
  match plan step step.node { now := ⟨s, .nil⟩, notes, counts } with
  | .error fault _ => throw fault
  | .ok _ progress =>
    let x := progress.now.val.node step.node
    need (difference x step.view) fun shows =>
    need "sends a message that the model cannot send" fun emits =>
    need "sends a message before its disk has what that promises"
      fun (_ : ∀ promise ∈ step.promises, promise.disk.keeps promise.message) =>
    pure { progress with shows, emits }

/-- The first step that the model does not explain, counted from 0. -/
structure Rejection where
  number : Nat
  node : Nat
  fault : String

/-- Replays steps from the state `s`. `notes` has the notes of each node, and `number` is that of the
first step. If all steps are accepted, the result is `counts` plus their moves. -/
def replayFrom (s : State) (notes : List (Nat × Notes)) (counts : Counts) (number : Nat) :
    List Step → Except Rejection Counts
  | [] => .ok counts
  | step :: rest =>
    match explain s ((notes.lookup step.node).getD {}) counts step with
    | .error fault => .error { number, node := step.node, fault }
    | .ok next =>
      let notes := (step.node, next.notes) :: notes.filter (·.1 ≠ step.node)
      replayFrom next.now.val notes next.counts (number + 1) rest

/-- Replays a whole trace, and counts its moves. -/
def replay (steps : List Step) : Except Rejection Counts := replayFrom {} [] .zero 0 steps

end Raft
