"""A package of a released `firmware new`. `cargo xtask released-new` builds its programs, and runs this file."""

from chips.bench import Bench
from chips.boards.nucleo import Nucleo


def boot(bench: Bench) -> None:
    bench.wire_ring()
    bench.power_on(*bench.boards)
    bench.wait_for("a healthy cluster", lambda: bench.ask(bench.boards[0], "status").endswith("1 2 3 healthy"))


def test_the_package_opens_its_store_on_todays_libraries() -> None:
    released = Bench(Nucleo, count=3, program="released")
    boot(released)
    released.require(released.boards[0], "toggle")

    upgraded = Bench(Nucleo, count=3, program="upgraded")
    for old, new in zip(released.boards, upgraded.boards, strict=True):
        old.power_off()
        new.flash = old.flash
    boot(upgraded)
    assert [upgraded.require(board, "get") for board in upgraded.boards] == ["ok on"] * 3
