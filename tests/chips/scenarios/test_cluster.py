"""Replication among three boards."""

from chips.cluster import Cluster


def test_writes_survive_a_failover_and_a_power_cycle(cluster: Cluster) -> None:
    first = cluster.leader()
    cluster.require(first, "put colour green")
    first.power_off()
    cluster.require(cluster.leader(), "put size seven")
    cluster.power_cycle(*cluster.boards)
    leader = cluster.converge()
    assert "green" in cluster.require(leader, "get colour")
    assert "seven" in cluster.require(leader, "get size")


def test_a_board_catches_up_by_snapshot(cluster: Cluster) -> None:
    leader, late, _ = cluster.roles()
    late.power_off()
    for number in range(90):
        cluster.require(leader, f"put key{number % 20} {number}")
    snapshot = cluster.status(leader, "snapshot")
    assert snapshot != "0/0"
    cluster.power_on(late)
    cluster.converge()
    assert "put key5 5\r" in cluster.terminals[leader].text
    assert "put key5 5\r" not in cluster.terminals[late].text
    assert cluster.status(late, "snapshot") == snapshot
    assert cluster.status(late, "settings") == cluster.status(leader, "settings")


def test_a_leader_that_hangs_is_replaced_and_rejoins(cluster: Cluster) -> None:
    hung = cluster.leader()
    hung.processor.hang()
    cluster.wait_for("the watchdog", lambda: hung.resets[-1] == "watchdog", seconds=8.5)
    assert cluster.converge() is not hung
