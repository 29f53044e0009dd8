import Raft.Checker.Replay
import Raft.Proof.Theorems
/-!
# What it means that the checker accepts a trace

The model explains that trace, so what is proven of the model holds for the real nodes in it.
-/
namespace Raft
variable [Cluster]

theorem replayFrom_sound {s notes counts number steps result}
    (accepted : replayFrom s notes counts number steps = .ok result) : Explains s steps := by
  induction steps generalizing s notes counts number with
  | nil => exact .nil
  | cons step rest ih =>
    unfold replayFrom at accepted
    split at accepted
    · cases accepted
    · next next _ => exact .cons next.now.property next.shows next.emits (ih accepted)

/-- The checker is sound. -/
theorem replay_sound {steps counts} (accepted : replay steps = .ok counts) : Explains {} steps :=
  replayFrom_sound accepted

/-- An entry that a real node shows as committed is committed in the model. -/
theorem Shows.committed {x view index entry} (shows : Shows x view)
    (committed : view.committed index = some entry) : x.committed[index]? = some entry := by
  obtain ⟨_, _, _, commit, _, entries, _⟩ := shows
  unfold View.committed at committed
  unfold Node.committed
  grind

/-- The model reaches the view of each step. -/
theorem Explains.reaches {s steps step} (explains : Explains s steps) (member : step ∈ steps) :
    ∃ s', Run s s' ∧ Shows (s'.node step.node) step.view := by
  induction explains with
  | nil => cases member
  | cons run shows _ _ ih =>
    rcases List.mem_cons.1 member with rfl | later
    · exact ⟨_, run, shows⟩
    · exact (ih later).imp fun _ => And.imp_left run.trans

/-- Two steps do not show different committed entries at one index. -/
def Step.Agrees (a b : Step) : Prop :=
  ∀ index e e', a.view.committed index = some e → b.view.committed index = some e' → e = e'

theorem Explains.agrees {s steps} (reachable : Run {} s) (explains : Explains s steps) :
    steps.Pairwise Step.Agrees := by
  induction explains with
  | nil => exact .nil
  | cons run shows _ rest ih =>
    refine .cons (fun later member index e e' first second => ?_) (ih (reachable.trans run))
    obtain ⟨s', run', shows'⟩ := rest.reaches member
    exact state_machine_safety _ s' _ _ index e e' (reachable.trans run) run'
      (shows.committed first) (shows'.committed second)

/-- In a trace that the checker accepts, real nodes never commit different entries at one index. -/
theorem accepted_is_safe {steps counts} (accepted : replay steps = .ok counts) :
    steps.Pairwise Step.Agrees :=
  (replay_sound accepted).agrees .nil

end Raft
