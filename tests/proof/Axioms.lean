import Lean
/-!
# No axiom beyond Lean's three

`lake env lean --run Axioms.lean MODULE...` fails if a declaration of these modules depends on any
other axiom. `sorry` and `native_decide` are such axioms.
-/
open Lean

def allowed : List Name := [``propext, ``Classical.choice, ``Quot.sound]

/-- Prints each declaration of the modules that needs another axiom. Returns whether there is none. -/
def audit (modules : List Name) : CoreM Bool := do
  let header := (← getEnv).header
  let mut declarations := 0
  let mut isClean := true
  for module in header.moduleNames, data in header.moduleData do
    unless module ∈ modules do continue
    for name in data.constNames do
      declarations := declarations + 1
      for used in ← collectAxioms name do
        unless used ∈ allowed do
          IO.eprintln s!"{module}: `{name}` depends on the axiom `{used}`"
          isClean := false
  if isClean then IO.println s!"{declarations} declarations depend on no axioms but {allowed}"
  return isClean ∧ declarations > 0

def main (arguments : List String) : IO UInt32 := do
  let modules := arguments.map String.toName
  initSearchPath (← findSysroot)
  let env ← importModules (modules.toArray.map ({ module := · })) {}
  let (isClean, _) ← (audit modules).toIO { fileName := "", fileMap := default, maxHeartbeats := 0 } { env }
  return if isClean then 0 else 1
