"""An application on `Service`: the pump, on three Nucleos."""

from chips.bench import Bench
from chips.board import Board
from chips.boards.nucleo import Nucleo

D8 = 9
"""The pin of the pump, in port A."""


class Pumps(Bench):
    def __init__(self, program: str = "nucleo-g474re-pump") -> None:
        super().__init__(Nucleo, count=3, program=program)
        self.wire_ring()
        self.power_on(*self.boards)

    def pumping(self) -> Board | None:
        boards = [it for it in self.boards if isinstance(it, Nucleo) and it.is_on and it.port_a.drives_high(D8)]
        assert len(boards) < 2, f"two pumps run\n{self.transcript()}"
        return boards[0] if boards else None

    def wait_for_pump(self) -> Board:
        self.run(20, until=self.pumping)
        board = self.pumping()
        assert board, f"no pump runs\n{self.transcript()}"
        return board

    def leader(self) -> Board:
        (leader,) = (it for it in self.boards if it.is_on and self.require(it, "status").startswith("ok leader"))
        return leader

    def keeps_pumping(self, board: Board, seconds: float) -> bool:
        return not self.run(seconds, until=lambda: self.pumping() is not board)


def test_a_service_on_nucleos_bootstraps_fails_over_and_keeps_its_state() -> None:
    pumps = Pumps()
    first = pumps.wait_for_pump()
    assert pumps.leader() is first
    first.power_off()
    second = pumps.wait_for_pump()
    assert pumps.leader() is not first

    # The log says that the second board has now been present for longer.
    pumps.power_on(first)
    assert pumps.keeps_pumping(second, seconds=5)
    pumps.power_cycle(*pumps.boards)
    assert pumps.wait_for_pump() is second

    second.processor.hang()
    pumps.run(2, until=lambda: pumps.pumping() is not second)
    assert second.resets[-1] == "watchdog"
    assert pumps.wait_for_pump() is not second
