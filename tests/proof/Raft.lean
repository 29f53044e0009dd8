import Raft.Examples
import Raft.Proof.Theorems
