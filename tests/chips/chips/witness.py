"""A witness, and two servers at its links. `core/service/src/witness/frame.rs` defines the frames."""

import zlib

from .bench import Bench
from .board import Board
from .serial import Port

CLUSTER_ID, NODE_ID, STORE_ID = 2**52, 3, 2**52 + 1
OFFER, CALL, REPLY = 1, 3, 5
# The tags of `core/src/codec.rs`.
REQUEST_VOTE, VOTE_GRANTED, APPEND, APPENDED = 0x20, 0x22, 0x23, 0x24


class Witness(Bench):
    def __init__(self, chip: type[Board], seed: int = 0) -> None:
        super().__init__(chip, "-witness", seed=seed)
        self.board = self.boards[0]
        self.servers = {1: Port(), 2: Port()}
        for port, link in zip(self.servers.values(), self.board.links, strict=True):
            port.connect(link)

    def start(self) -> str:
        """Cycles the power, and returns the status."""
        self.power_cycle(self.board)
        return self.ask(self.board, "status")

    def join(self) -> None:
        self.start()
        assert self._exchange(1, _frame(_leb128(0, 0), _leb128(OFFER, CLUSTER_ID, NODE_ID, STORE_ID)))

    def grants_vote(self, server: int, term: int) -> bool:
        return self._call(server, [REQUEST_VOTE, server, term, 1, 0, 1], [VOTE_GRANTED, NODE_ID, term, 1])

    def acknowledges(self, index: int) -> bool:
        """Sends a log position from server 1, as the leader of term 1."""
        request = [APPEND, 1, 1, index, index, 0, 2 * index - 1, 0]
        return self._call(1, request, [APPENDED, NODE_ID, 1, index, index, 0])

    def _call(self, server: int, request: list[int], response: list[int]) -> bool:
        return self._exchange(server, _message(CALL, 0, request)) == _message(REPLY, server, response)

    def _exchange(self, server: int, frame: bytes) -> bytes:
        port, received = self.servers[server], bytearray()

        def is_over() -> bool:
            received.extend(port.read(self.now))
            return received.count(0) >= 2 or not self.board.is_on

        port.incoming.clear()
        port.send(self.now, frame)
        self.run(2, is_over)
        return bytes(received)


def _leb128(*numbers: int) -> bytes:
    return b"".join(bytes([it]) if it < 128 else bytes([128 | it & 127]) + _leb128(it >> 7) for it in numbers)


def _message(kind: int, server: int, numbers: list[int]) -> bytes:
    body = _leb128(*numbers)
    return _frame(_leb128(STORE_ID, server), bytes([kind, len(body)]) + body)


def _frame(key: bytes, content: bytes) -> bytes:
    """Adds the checksum, which also covers the key, and encodes with COBS."""
    runs = (content + zlib.crc32(key + content).to_bytes(4, "little")).split(b"\0")
    return b"\0" + b"".join(bytes([len(it) + 1]) + it for it in runs) + b"\0"
