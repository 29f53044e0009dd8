"""The application that `cargo xtask firmware new` writes, on three boards of each kind."""

import gzip
import re
from pathlib import Path
from random import Random

import pytest

from chips import image
from chips.bench import Bench, Terminal
from chips.board import Board
from chips.boards.nucleo import BANK_2, ERASE_TIME, Nucleo
from chips.processor import SystemReset

PINS = {"esp32-c3": (0, 1), "nrf52840-dk": (25, 42), "nucleo-g474re": (10, 9), "pico2": (14, 15)}
"""The button and the LED."""
# The milliseconds between the edges of a contact, as in tests/pico/test/button.ts. A model sees no shorter gaps.
TYPICAL_BOUNCES = [1, 1, 1, 1]
WORN_BOUNCES = [1, 1, 2, 5, 30, 1, 40, 10, 3, 35, 20, 20, 40, 1, 40, 4]
NUCLEO_STORE = range(0x0806_0000, BANK_2.stop)
RELEASED = Path(__file__).parents[2] / "released"


class Lights(Bench):
    def __init__(self, chip: type[Board], variant: str = "") -> None:
        super().__init__(chip, count=3, program=f"lights-{chip.name}{variant}")
        self.button, self.led = PINS[chip.name]
        self.wire_ring()
        self.power_on(*self.boards)
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        def is_healthy(board: Board) -> bool:
            return self.ask(board, "status").endswith("1 2 3 healthy")

        self.wait_for("a healthy cluster", lambda: all(map(is_healthy, self.boards)))

    def roles(self) -> list[Board]:
        """Returns the leader, and then the others."""
        return sorted(self.boards, key=lambda board: not self.require(board, "status").startswith("ok leader"))

    def shows(self, is_on: bool) -> bool:
        return all(board.drives_high(self.led) == is_on for board in self.boards if board.is_on)

    def expect(self, is_on: bool, seconds: float = 1) -> None:
        assert self.run(seconds, until=lambda: self.shows(is_on)), self.transcript()

    def press(self, board: Board, ms: float, bounces: list[int]) -> int:
        """Returns the number of commands that a press has caused."""
        applied_before = int(self.status(board, "applied"))
        # The board sees its pins at whole milliseconds. With this start, even the shortest press includes one.
        edges = [self.now + 4990]
        for gap in [*bounces, ms, *bounces]:
            edges.append(edges[-1] + round(gap * 1000))
        contacts = zip(edges[::2], edges[1::2], strict=True)
        board.presses = [(self.button, range(closes, opens)) for closes, opens in contacts]
        self.run((edges[-1] - self.now) / 1e6 + 0.3)
        return int(self.status(board, "applied")) - applied_before

    def flash(self, board: Board, program: str, *, erases: bool = False) -> Board:
        board.power_off()
        new = type(board)(image.load(program), board.node_id, Random(f"flashed {board.node_id} {self.now}"))
        if not erases:
            new.flash = board.flash
        self.boards[self.boards.index(board)] = new
        del self.terminals[board]
        self.terminals[new] = Terminal(new)
        self.wire_ring()
        self.power_on(new)
        return new


@pytest.fixture
def lights(chip: type[Board]) -> Lights:
    return Lights(chip)


def test_the_lights_survive_a_failover_and_a_power_failure(lights: Lights) -> None:
    leader, follower, _ = lights.roles()
    assert lights.require(follower, "toggle") == "ok toggled"
    lights.expect(is_on=True)

    leader.power_off()
    has_gone_dark = lights.run(4, until=lambda: not lights.shows(is_on=True))
    assert not has_gone_dark, "a healthy board has switched its LED off"
    lights.require(follower, "toggle")
    lights.expect(is_on=False)
    lights.require(follower, "toggle")
    lights.power_on(leader)
    lights.expect(is_on=True, seconds=5)

    lights.power_cycle(*lights.boards)
    assert lights.shows(is_on=False)
    lights.expect(is_on=True, seconds=10)


@pytest.mark.parametrize(
    ("edit", "refusal"), [("edited", "`apply` is edited"), ("moved", "`Command::Toggle` has moved")]
)
def test_a_wrong_edit_is_refused_and_the_previous_image_finds_the_data(lights: Lights, edit: str, refusal: str) -> None:
    _, board, other = lights.roles()
    program = f"lights-{board.name}"
    lights.require(other, "toggle")
    lights.run(2)
    board = lights.flash(board, f"{program}-{edit}")
    for _ in range(2):
        lights.wait_for("the refusal", lambda: refusal in lights.ask(board, "get"))
        assert not board.drives_high(lights.led)
        lights.power_cycle(board)
    assert lights.require(other, "get") == "ok on"
    lights.flash(board, program)
    lights.wait_until_healthy()
    lights.expect(is_on=True)


def test_an_edit_before_the_first_command_shows_in_the_status(lights: Lights) -> None:
    _, board, other = lights.roles()
    board = lights.flash(board, f"lights-{board.name}-edited")
    lights.wait_until_healthy()
    lights.require(other, "toggle")
    alarm = f"node {board.node_id} has another state"
    lights.wait_for("the alarm", lambda: alarm in lights.terminals[other].text)
    assert all(lights.require(each, "status").endswith("degraded") for each in lights.boards)
    assert [lights.require(each, "get") for each in (other, board)] == ["ok on", "ok off"]


def test_a_press_counts_once_and_a_spike_does_not(lights: Lights) -> None:
    _, follower, _ = lights.roles()
    # The first write also opens a session.
    lights.require(follower, "toggle")
    lights.expect(is_on=True)
    for spike_ms in (0.02, 0.5, 0.9):
        assert lights.press(follower, spike_ms, bounces=[]) == 0
    for bounces in (TYPICAL_BOUNCES, WORN_BOUNCES):
        assert lights.press(follower, 30, bounces) == 1
        lights.expect(is_on=False)
        assert lights.press(follower, 250, bounces) == 1
        lights.expect(is_on=True)


def test_erases_cause_no_election_and_no_reset(lights: Lights) -> None:
    leader, follower, _ = lights.roles()
    lights.require(follower, "toggle")
    applied_before = int(lights.status(leader, "applied"))
    resets_before = [list(board.resets) for board in lights.boards]
    enough_erases = {board: board.flash.erases + 2 for board in lights.boards}
    writes = 0
    while any(board.flash.erases < enough for board, enough in enough_erases.items()):
        assert writes < 1000, "the boards erase no sectors"
        lights.require(follower, "toggle")
        writes += 1
    lights.expect(is_on=writes % 2 == 0)
    # Each new leader would add an entry.
    assert int(lights.status(leader, "applied")) == applied_before + writes
    assert [board.resets for board in lights.boards] == resets_before
    lights.wait_until_healthy()
    for terminal in lights.terminals.values():
        unused_stack = int(re.findall(r"stack (\d+)", terminal.text)[-1])
        assert unused_stack > 16_000


def test_a_nucleo_runs_a_program_in_the_bank_of_its_store() -> None:
    lights = Lights(Nucleo, "-padded")
    symbols = lights.boards[0].image.symbols
    (election,) = (address for name, address in symbols.items() if name.endswith("4Node14start_election"))
    assert all(address in BANK_2 for address in (election, symbols["USART1"], symbols["USART3"]))
    test_the_lights_survive_a_failover_and_a_power_failure(lights)
    # The next scenario begins with the lights off.
    lights.wait_until_healthy()
    lights.require(lights.boards[0], "toggle")
    overruns_before = sum(board.overruns for board in lights.boards)
    test_erases_cause_no_election_and_no_reset(lights)
    for board in lights.boards:
        assert isinstance(board, Nucleo)
        assert sum(len(stall) == ERASE_TIME for stall in board.stalls) == board.flash.erases > 0
    assert sum(board.overruns for board in lights.boards) > overruns_before, "the stalls have cost no bytes"


def test_a_nucleo_ignores_ecc_errors_only_in_its_store() -> None:
    bench = Bench(Nucleo, program="lights-nucleo-g474re")
    (board,) = bench.boards
    assert isinstance(board, Nucleo)
    bench.power_on(board)
    bench.ask(board, "status")
    board.controller.raise_ecc_error(NUCLEO_STORE[0])
    board.controller.raise_ecc_error(NUCLEO_STORE[-1])
    with pytest.raises(SystemReset):
        board.controller.raise_ecc_error(NUCLEO_STORE.start - 1)


def test_nucleos_keep_their_data_if_they_change_their_layout_one_at_a_time() -> None:
    def has_written_below_the_new_store(board: Board) -> bool:
        data, _ = board.flash.read(BANK_2.start, NUCLEO_STORE.start - BANK_2.start)
        return set(data) != {0xFF}

    lights = Lights(Nucleo, "-crate-layout")
    lights.require(lights.boards[0], "toggle")
    assert all(map(has_written_below_the_new_store, lights.boards))
    for board in list(lights.boards):
        member = next(other for other in lights.boards if other is not board)
        lights.require(member, f"remove {board.node_id}")
        lights.flash(board, "lights-nucleo-g474re", erases=True)
        lights.require(member, f"replace {board.node_id}")
        lights.wait_until_healthy()
    assert not any(map(has_written_below_the_new_store, lights.boards))
    lights.power_cycle(*lights.boards)
    lights.expect(is_on=True, seconds=10)


def test_nucleos_open_the_stores_of_0_1_11() -> None:
    lights = Lights(Nucleo, "-released-command")
    for board in lights.boards:
        board.power_off()
        store = (RELEASED / f"0.1.11/nucleos/lights.{board.node_id}.bin.gz").read_bytes()
        board.flash.load(NUCLEO_STORE.start, gzip.decompress(store))
    lights.power_on(*lights.boards)
    lights.wait_until_healthy()
    lights.expect(is_on=True)
    # The lights show only the parity of the toggles.
    assert all(int(lights.status(board, "applied")) >= 94 for board in lights.boards)
    lights.require(lights.boards[0], "toggle")
    lights.expect(is_on=False)
