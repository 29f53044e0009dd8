import gc
from collections.abc import Iterator

import pytest

from chips.board import Board
from chips.boards import CHIPS
from chips.cluster import Cluster
from chips.witness import Witness


@pytest.fixture(params=CHIPS, ids=lambda it: it.name)
def chip(request: pytest.FixtureRequest) -> Iterator[type[Board]]:
    yield request.param
    # Python does not see how much memory the engines hold.
    gc.collect()


@pytest.fixture
def cluster(chip: type[Board]) -> Cluster:
    return Cluster(chip)


@pytest.fixture
def witness(chip: type[Board]) -> Witness:
    witness = Witness(chip)
    witness.join()
    return witness
