"""A board says why it has restarted."""

import re

import pytest

from chips import image
from chips.bench import Bench
from chips.board import Board
from chips.cortex_m import CortexM

UNMAPPED = 0x3000_0000


@pytest.fixture(params=["{}", "{}-witness", "lights-{}"], ids=["node", "witness", "lights"])
def bench(chip: type[Board], request: pytest.FixtureRequest) -> Bench:
    bench = Bench(chip, program=request.param.format(chip.name))
    bench.power_on(*bench.boards)
    assert bench.status(bench.boards[0], "start") == "power"
    return bench


def check_reason(bench: Bench, pattern: str) -> None:
    (board,) = bench.boards
    event = re.compile(rf"\* restarted after {pattern}\r")
    bench.wait_for(event.pattern, lambda: event.search(bench.terminals[board].text), seconds=10)
    assert re.fullmatch(pattern, bench.status(board, "start"))
    bench.power_cycle(board)
    assert bench.status(board, "start") == "power"


def test_watchdog(bench: Bench) -> None:
    bench.boards[0].processor.hang()
    check_reason(bench, "watchdog")


def test_hard_fault(bench: Bench) -> None:
    bench.boards[0].processor.jump(UNMAPPED)
    check_reason(bench, f"hardfault:{UNMAPPED:#010x}")


def test_panic(bench: Bench) -> None:
    (board,) = bench.boards
    # The main task cannot be spawned twice.
    board.processor.jump(board.image.symbols["main"])
    check_reason(bench, r"panic:\w+\.rs:\d+")


def test_stack_overflow(bench: Bench) -> None:
    (board,) = bench.boards
    if not isinstance(board.processor, CortexM):
        pytest.skip("only the Cortex-M boards use stack.x")
    # Only the layout of the Nucleo's board crate has no spare heap above the stack.
    if board.image is not image.load("nucleo-g474re") and board.image is not image.load("nucleo-g474re-witness"):
        assert board.image.symbols["_spare_heap_end"] - board.image.symbols["_stack_start"] == 16 * 1024
    board.processor.set_stack_pointer(board.image.symbols["_stack_end"] + 8)
    board.processor.jump(board.image.symbols["main"])
    check_reason(bench, "stack-overflow")
