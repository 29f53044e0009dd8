"""The released pump for the Nucleo. `cargo xtask released-new` builds its programs, and runs this file."""

from test_service import Pumps


def test_the_pump_opens_its_store_on_todays_libraries() -> None:
    released = Pumps("released")
    first = released.wait_for_pump()
    first.power_off()
    second = released.wait_for_pump()
    released.power_on(first)
    assert released.keeps_pumping(second, seconds=3)

    # Only the stored log says that the second board has been present for longer than the first.
    upgraded = Pumps("upgraded")
    for old, new in zip(released.boards, upgraded.boards, strict=True):
        old.power_off()
        new.power_off()
        new.flash = old.flash
    upgraded.power_on(*upgraded.boards)
    assert upgraded.boards.index(upgraded.wait_for_pump()) == released.boards.index(second)
