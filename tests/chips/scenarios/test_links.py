"""A receiver continues after any error of its UART."""

from random import Random

from chips.boards.nrf52840 import Nrf52840
from chips.cluster import Cluster
from chips.serial import FRAMING_ERROR
from chips.witness import Witness

BURSTS = (100, 300, 510, 600, 1500, 2100, 3000, 4200, 9000)
"""Lengths on both sides of the sizes of the receive buffers, and of their halves."""


def flood(witness: Witness, length: int, *, is_halted: bool, error: int = 0) -> None:
    for port in witness.servers.values():
        port.send(witness.now, [it | error for it in Random(length).randbytes(length)])
    duration = int(witness.servers[1].busy_until) - witness.now + 1000
    if is_halted:
        witness.board.halt(duration)
    witness.run(duration / 1e6 + 0.5)


def check_both_links(witness: Witness) -> None:
    """Each request must get its response at once, also from a receiver that would lag by a few bytes."""
    term = int(witness.status(witness.board, "term"))
    for server in witness.servers:
        assert witness.grants_vote(server, term + server), f"link {server - 1} is deaf"
    assert witness.status(witness.board, "start") == "power"


def test_overruns(witness: Witness) -> None:
    for length in BURSTS:
        flood(witness, length, is_halted=True)
        check_both_links(witness)


def test_framing_errors(witness: Witness) -> None:
    for length in (1, 600):
        flood(witness, length, is_halted=False, error=FRAMING_ERROR)
        check_both_links(witness)


def test_a_follower_forms_a_majority_after_a_halt(cluster: Cluster) -> None:
    _, halted, other = cluster.roles()
    halted.halt(3_000_000)
    cluster.run(4)
    other.power_off()
    cluster.converge()
    assert cluster.status(halted, "start") == "power"


def test_a_halt_that_just_fills_the_nrf52840s_buffer_costs_no_frame() -> None:
    """Its DMA then stands still, but the UART reports an overrun only when its FIFO of four bytes is full, too."""
    witness = Witness(Nrf52840)
    witness.join()
    term = 0
    for offset in (0, 1024):
        for length in range(2046, 2055):
            term += 1
            witness.start()
            witness.servers[1].send(witness.now, bytes(offset))
            witness.run(0.1)
            witness.servers[1].send(witness.now, bytes(length))
            witness.board.halt(200_000)
            witness.run(0.5)
            assert witness.grants_vote(1, term), f"the link is deaf after {offset} and {length} bytes"
    assert 0 < witness.board.overruns < 18, "the lengths must lie on both sides of the boundary"
