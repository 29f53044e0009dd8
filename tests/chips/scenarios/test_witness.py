"""A board as the third voter of two servers."""

import pytest

from chips.board import Board
from chips.flash import Cut, Tear
from chips.witness import Witness


def test_the_vote_and_the_position_survive_a_power_cycle(witness: Witness) -> None:
    assert witness.grants_vote(server=2, term=1)
    assert " term 1 vote 2 " in witness.start()
    witness.run(3)
    assert not witness.grants_vote(server=1, term=1)
    assert witness.acknowledges(7)
    assert " last 1/7 " in witness.start()


def test_a_witness_answers_again_after_a_hang(witness: Witness) -> None:
    witness.board.processor.hang()
    assert not witness.acknowledges(1)
    witness.wait_for("an acknowledgement", lambda: witness.acknowledges(1))


@pytest.mark.parametrize("tear", [Tear.PARTIAL, Tear.UNSTABLE])
def test_a_cut_in_the_first_boot_needs_no_format(chip: type[Board], tear: Tear) -> None:
    witness = Witness(chip)
    witness.board.flash.cut = Cut("write", 0, tear)
    witness.power_on(witness.board)
    witness.wait_for("the cut", lambda: not witness.board.is_on)
    witness.join()
    assert witness.acknowledges(1)


def test_words_that_only_seem_erased_get_no_record(witness: Witness) -> None:
    flash = witness.board.flash
    assert witness.acknowledges(1)
    flash.unstable_reads = (Tear.AFTER,)
    for sector in flash.addresses[:: flash.sector_len]:
        if flash.read(sector, 8)[0] == b"\xff" * 8:
            flash.weaken(sector)
    witness.start()
    records = flash.sector_len // 8
    for index in range(2, records + 2):
        assert witness.acknowledges(index)
    flash.unstable_reads = (Tear.PARTIAL,)
    assert f" last 1/{records + 1} " in witness.start()
