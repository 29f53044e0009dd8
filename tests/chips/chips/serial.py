"""Serial lines, on which each byte takes its time."""

from collections import deque
from collections.abc import Iterator

FRAMING_ERROR = 0x100
"""Added to a byte that has no stop bit."""


class Port:
    """One end of a line."""

    def __init__(self) -> None:
        self.baud = 115_200.0
        self.peer: Port | None = None
        self.busy_until = 0.0
        self.incoming: deque[tuple[float, int]] = deque()
        """The bytes on their way here, with their times of arrival."""

    def connect(self, peer: "Port") -> None:
        self.peer, peer.peer = peer, self

    def send(self, now: float, data: bytes | list[int]) -> None:
        for byte in data:
            self.busy_until = max(self.busy_until, now) + 10e6 / self.baud
            if self.peer:
                self.peer.incoming.append((self.busy_until, byte))

    def receive(self, now: float) -> Iterator[tuple[float, int]]:
        while self.incoming and self.incoming[0][0] <= now:
            yield self.incoming.popleft()

    def read(self, now: float) -> bytes:
        return bytes(byte & 0xFF for _, byte in self.receive(now))

    def abort(self, now: float) -> None:
        """Drops the bytes that are not sent yet."""
        self.busy_until = now
        while self.peer and self.peer.incoming and self.peer.incoming[-1][0] > now:
            self.peer.incoming.pop()
