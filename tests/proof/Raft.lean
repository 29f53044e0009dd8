import Raft.Checker.Soundness
import Raft.Examples
import Raft.Proof.Theorems
