"""Power cuts at random moments: no acknowledged write and no board is lost. RAFTBARE_SEED selects other moments."""

import faulthandler
import os
from collections.abc import Iterator
from random import Random

import pytest

from chips.board import Board
from chips.cluster import Cluster
from chips.flash import Cut, Tear
from chips.witness import Witness

CUTS = 1000 if "RAFTBARE_LONG" in os.environ else 25
SEED = int(os.environ.get("RAFTBARE_SEED", "1"))
KEYS = 16
STDERR = 2


def rounds(capsys: pytest.CaptureFixture[str], config: pytest.Config) -> Iterator[int]:
    """Restarts pytest's timeout for each round: on a busy machine, all rounds together can take hours."""
    timeout = float(config.getini("faulthandler_timeout"))
    for number in range(1, CUTS + 1):
        if timeout > 0:
            faulthandler.dump_traceback_later(timeout, file=STDERR, exit=True)
        yield number
        if number % 100 == 0:
            with capsys.disabled():
                print(number, end=" ", flush=True)


def arm(board: Board, random: Random) -> None:
    """Schedules a cut: at any time, within a write, or within a write or an erase of a boot."""
    tear, words = random.choice(list(Tear)), random.randrange(128 // board.flash.word_len)
    moment = random.choice(["time", "write", "write", "boot write", "boot erase"])
    if moment.startswith("boot"):
        board.power_off()
    if moment == "time":
        board.power_fails_at = board.now + random.randrange(100_000)
    else:
        board.flash.cut = Cut("erase", 0, tear) if moment == "boot erase" else Cut("write", words, tear)


class Client:
    """Knows the values that each key may have: the acknowledged one, and those of later writes without a response."""

    def __init__(self, cluster: Cluster) -> None:
        self.acknowledged = 0
        self._cluster = cluster
        self._writes = 0
        self._allowed: dict[str, set[str]] = {}
        self._unchecked: set[str] = set()

    def write(self, victim: Board) -> None:
        self._writes += 1
        key, value = f"key{self._writes % KEYS}", f"value{self._writes}"
        leader = self._cluster.claimant()
        if leader is None:
            self._cluster.run(0.1, lambda: not victim.is_on)
        elif self._cluster.ask(leader, f"put {key} {value}").startswith("ok"):
            self._allowed[key] = {value}
            self._unchecked.add(key)
            self.acknowledged += 1
        elif key in self._allowed:
            self._allowed[key].add(value)

    def check(self, *, all_keys: bool) -> None:
        leader = self._cluster.leader()
        for key in sorted(self._allowed if all_keys else self._unchecked):
            response = self._cluster.require(leader, f"get {key}")
            found = self._allowed[key] & set(response.split())
            assert found, f"{key} should be one of {self._allowed[key]}: {response}"
            self._allowed[key] = found
        self._unchecked.clear()


def test_a_cluster(chip: type[Board], capsys: pytest.CaptureFixture[str], pytestconfig: pytest.Config) -> None:
    cluster, random = Cluster(chip, seed=SEED), Random(SEED)
    client = Client(cluster)
    for number in rounds(capsys, pytestconfig):
        victim, partner, third = random.sample(cluster.boards, 3)
        # In such a round, the third board misses the writes and the partner is then off: only the victim has them.
        is_last_copy = random.random() < 0.25
        if is_last_copy:
            third.power_off()
            cluster.leader()
        client.write(victim)
        arm(victim, random)
        if not victim.is_on:
            cluster.power_on(victim)
        deadline = cluster.now + 60e6
        while victim.is_on:
            assert cluster.now < deadline, f"cut {number} does not happen\n{cluster.transcript()}"
            client.write(victim)
        if is_last_copy:
            partner.power_off()
            cluster.power_on(third)
        cluster.power_on(victim)
        client.check(all_keys=number % 25 == 0)
        if is_last_copy:
            cluster.power_on(partner)
        cluster.converge()
    assert client.acknowledged >= CUTS
    assert "* restarted after" not in "".join(it.text for it in cluster.terminals.values())


def test_a_witness(chip: type[Board], capsys: pytest.CaptureFixture[str], pytestconfig: pytest.Config) -> None:
    witness, random = Witness(chip, seed=SEED), Random(SEED)
    witness.join()
    assert witness.grants_vote(server=1, term=1)
    board, index = witness.board, 0
    for number in rounds(capsys, pytestconfig):
        index += 2
        assert witness.acknowledges(index)
        arm(board, random)
        if board.flash.cut and board.flash.cut.operation == "erase":
            board.flash.cut.skip = random.randrange(4)
        if not board.is_on:
            witness.power_on(board)
        while witness.acknowledges(index + 1):
            index += 1
        assert not board.is_on, f"the witness does not respond before cut {number}"
        assert " term 1 vote 1 " in witness.start()
        assert witness.status(board, "last") in (f"1/{index}", f"1/{index + 1}")
