"""A power cut at each word that a node writes. The node is a cluster of its own, so no peer can repair a loss."""

import os
from itertools import count

import pytest

from chips.bench import Bench
from chips.board import Board
from chips.flash import STABLE_TEARS, Cut, Operation, Tear

READINGS: dict[str, list[tuple[Tear, ...]]] = {
    "damaged": [(Tear.PARTIAL,), (Tear.PARTIAL,)],
    "complete-then-damaged": [(Tear.AFTER,), (Tear.PARTIAL,)],
    "untouched-then-complete": [(Tear.BEFORE,), (Tear.AFTER,)],
    "random": [STABLE_TEARS, STABLE_TEARS],
}
"""How the torn words read in the two boots after the cut."""


def boot(bench: Bench, cut: Cut | None = None) -> None:
    (board,) = bench.boards
    board.power_off()
    board.flash.cut = cut
    bench.power_on(board)
    terminal = bench.terminals[board]
    bench.wait_for("an election", lambda: not board.is_on or "* leader" in terminal.since_power_on(), seconds=10)


@pytest.mark.parametrize("readings", READINGS if "RAFTBARE_LONG" in os.environ else ["complete-then-damaged"])
@pytest.mark.parametrize("operation", ["write", "erase"])
def test_each_cut_of_a_boot_and_a_write(chip: type[Board], operation: Operation, readings: str) -> None:
    bench = Bench(chip)
    (board,) = bench.boards
    bench.power_on(board)
    bench.require(board, "format 1")
    bench.wait_for("a write", lambda: bench.ask(board, "put kept yes").startswith("ok"))
    for skip in count(step=max(1, 4 // board.flash.word_len)):
        boot(bench, Cut(operation, skip, Tear.UNSTABLE))
        bench.ask(board, f"put torn {skip}")
        if board.is_on:
            assert skip > 0, "nothing was torn"
            break
        values = set()
        for reading in READINGS[readings]:
            board.flash.unstable_reads = reading
            boot(bench)
            assert "yes" in bench.require(board, "get kept")
            values.add(bench.ask(board, "get torn"))
        assert len(values) == 1, "a value that was read has changed"


@pytest.mark.parametrize("operation", ["write", "erase"])
def test_a_cut_in_the_first_format(chip: type[Board], operation: Operation) -> None:
    bench = Bench(chip)
    (board,) = bench.boards
    bench.power_on(board)
    board.flash.cut = Cut(operation)
    bench.ask(board, "format 1")
    bench.wait_for("the cut", lambda: not board.is_on)
    bench.power_on(board)
    bench.require(board, "format 1")
    bench.wait_for("a write", lambda: bench.ask(board, "put kept yes").startswith("ok"))
