import Raft.Moves
