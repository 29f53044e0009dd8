"""Three boards with the table of settings, wired as a ring."""

import re

from .bench import Bench
from .board import Board

ROLE = re.compile(r"^\* (leader|candidate|follower) .*term (\d+)\r$", re.MULTILINE)


class Cluster(Bench):
    def __init__(self, chip: type[Board], variant: str = "", seed: int = 0) -> None:
        super().__init__(chip, variant, 3, seed)
        self.wire_ring()
        self.power_on(*self.boards)
        for board in reversed(self.boards):
            self.require(board, "format 1 2 3" if board.node_id == 1 else "format")
        self.converge()

    def leader(self) -> Board:
        """Waits for a leader that a majority confirms."""
        self.wait_for("a leader", lambda: (it := self.claimant()) and self.ask(it, "put probe 1").startswith("ok"))
        return self.claimant() or self.leader()

    def claimant(self) -> Board | None:
        """The running board that has announced its leadership of the highest term."""
        terms = {}
        for board, terminal in self.terminals.items():
            roles = ROLE.findall(terminal.since_power_on())
            if board.is_on and roles and roles[-1][0] == "leader":
                terms[int(roles[-1][1])] = board
        return terms[max(terms)] if terms else None

    def roles(self) -> tuple[Board, Board, Board]:
        """Returns the leader, and then the others."""
        leader = self.leader()
        one, other = (it for it in self.boards if it is not leader)
        return leader, one, other

    def converge(self) -> Board:
        """Waits until all running boards have applied a new write. Returns the leader."""
        leader = self.leader()
        commit = int(self.status(leader, "commit"))

        def has_applied(board: Board) -> bool:
            applied = re.search(r" applied (\d+)", self.ask(board, "status"))
            return applied is not None and int(applied[1]) >= commit

        others = [it for it in self.boards if it.is_on and it is not leader]
        self.wait_for(f"all boards to apply entry {commit}", lambda: all(map(has_applied, others)))
        return leader
