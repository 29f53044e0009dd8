"""Boards with a common clock, and a terminal at each console."""

import re
from collections.abc import Callable
from random import Random

from . import image
from .board import STEP, Board
from .serial import Port

RESPONSE = re.compile(r"^((?:ok|error)\b.*)\r\n", re.MULTILINE)
POWER_ON = "\r\n(power on)\r\n"


class Terminal(Port):
    def __init__(self, board: Board) -> None:
        super().__init__()
        self.connect(board.console)
        self.text = ""

    def since_power_on(self) -> str:
        return self.text[self.text.rfind(POWER_ON) :]


class Bench:
    def __init__(self, chip: type[Board], variant: str = "", count: int = 1, seed: int = 0, program: str = "") -> None:
        """Runs `program`, or else the chip's own firmware with the suffix `variant`."""
        firmware = image.load(program or chip.name + variant)
        self.now = 0
        self.boards = [chip(firmware, it, Random(f"{seed} {it}")) for it in range(1, count + 1)]
        self.terminals = {it: Terminal(it) for it in self.boards}

    def wire_ring(self) -> None:
        for index, board in enumerate(self.boards):
            board.links[0].connect(self.boards[index - 1].links[1])

    def run(self, seconds: float, until: Callable[[], object] = lambda: False) -> bool:
        """Returns whether `until` has ended the run."""
        end = self.now + seconds * 1e6
        while not until():
            if self.now >= end:
                return False
            self.now += STEP
            for board, terminal in self.terminals.items():
                board.run_until(self.now)
                if terminal.incoming:
                    terminal.text += terminal.read(self.now).decode(errors="replace")
        return True

    def wait_for(self, what: str, condition: Callable[[], object], seconds: float = 30) -> None:
        """Checks a condition, which may use the consoles, ten times a second."""
        end = self.now + seconds * 1e6
        while not condition():
            assert self.now < end, f"waited {seconds} s for {what}\n{self.transcript()}"
            self.run(0.1)

    def power_on(self, *boards: Board) -> None:
        for board in boards:
            self.terminals[board].text += POWER_ON
            board.power_on()
        self.run(0.05)

    def power_cycle(self, *boards: Board) -> None:
        for board in boards:
            board.power_off()
        self.power_on(*boards)

    def ask(self, board: Board, command: str, seconds: float = 10) -> str:
        """Returns the response to a command, or nothing if the board stays silent or loses power."""
        terminal = self.terminals[board]
        start = len(terminal.text)
        if board.is_on:
            terminal.send(self.now, f"{command}\r".encode())
        self.run(seconds, lambda: not board.is_on or RESPONSE.search(terminal.text, start))
        terminal.abort(self.now)
        response = RESPONSE.search(terminal.text, start)
        return response[1] if response else ""

    def require(self, board: Board, command: str) -> str:
        response = self.ask(board, command)
        assert response.startswith("ok"), f"node {board.node_id}: `{command}` got {response!r}\n{self.transcript()}"
        return response

    def status(self, board: Board, field: str) -> str:
        """Returns the word after `field` in the response to `status`, or else in the lines before the response."""
        terminal = self.terminals[board]
        start = len(terminal.text)
        words = self.require(board, "status").split() + terminal.text[start:].split()
        assert field in words, " ".join(words)
        return words[words.index(field) + 1]

    def transcript(self) -> str:
        return "\n".join(f"--- node {board.node_id}\n{it.text[-800:]}" for board, it in self.terminals.items())
