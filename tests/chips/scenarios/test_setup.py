"""Clocks and boot options, as far as the registers show them."""

import pytest

from chips.bench import Bench
from chips.board import Board
from chips.boards.nucleo import BANK_1, FACTORY_OPTIONS, N_BOOT0, N_SWBOOT0, FlashController, Nucleo
from chips.cluster import Cluster
from chips.processor import SystemReset


def test_the_clock_keeps_time(chip: type[Board]) -> None:
    bench = Bench(chip)
    (board,) = bench.boards
    bench.power_on(board)
    bench.run(1)
    start, before = bench.now, int(bench.status(board, "up"))
    bench.run(5)
    elapsed_ms = (bench.now - start) / 1000
    assert int(bench.status(board, "up")) - before == pytest.approx(elapsed_ms, abs=10)


def test_a_fast_nucleo_has_the_cycles_for_its_links() -> None:
    cluster = Cluster(Nucleo, "-fast")
    board = cluster.leader()
    assert isinstance(board, Nucleo)
    assert [it.baud for it in board.links] == [1_000_000, 1_000_000]
    assert board.console.baud == pytest.approx(115_200, rel=0.01)
    # Two links interrupt for each byte in both directions, for about 120 cycles. Half of the time must remain.
    assert board.rcc.hertz() >= 2 * 4 * 120 * 100_000
    wait_states = board.controller.registers[FlashController.ACR] & 0xF
    assert board.rcc.hertz() <= min(wait_states + 1, 5) * 30_000_000


@pytest.fixture
def nucleo() -> tuple[Bench, Nucleo]:
    bench = Bench(Nucleo)
    (board,) = bench.boards
    assert isinstance(board, Nucleo)
    bench.power_on(board)
    bench.require(board, "status")
    return bench, board


def test_a_nucleo_disables_its_boot0_pin_once(nucleo: tuple[Bench, Nucleo]) -> None:
    bench, board = nucleo
    assert board.options == FACTORY_OPTIONS & ~N_SWBOOT0 | N_BOOT0
    bench.power_cycle(board)
    assert bench.status(board, "start") == "power"
    assert board.option_writes == 1


def test_a_nucleo_does_not_ignore_an_ecc_error_in_its_program(nucleo: tuple[Bench, Nucleo]) -> None:
    _, board = nucleo
    with pytest.raises(SystemReset):
        board.controller.raise_ecc_error(BANK_1.start + 0x1000)
