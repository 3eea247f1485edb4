"""Tests without a network. TestExactlyOnceOnKafka in package worker runs the member against a real Kafka."""
import struct
import unittest

from range_member import commit_metadata, read_batches
from test_range_member import vectors
from transactional_member import crc32c, record_batch, txn_offset_commit


def batch(offset: int, producer: int, marker: bool = False) -> bytes:
    data = bytearray(record_batch([(b"k", b"v")], struct.pack(">qh", producer, 0), 0))
    data[:8] = struct.pack(">q", offset)
    data[22] |= 32 * marker
    return bytes(data)


class Transactions(unittest.TestCase):
    def test_request(self) -> None:
        vector, = (v for v in vectors("requests") if v["name"] == "TxnOffsetCommit v3, text form")
        frame = commit_metadata([(0, 0x7FFFFFFF, 4711, 0, 1000, 3)])
        request = txn_offset_commit("billing/w-0", "billing", struct.pack(">qh", 7, 2), 1, "member-1", "orders", 0, frame)
        self.assertEqual("".join(part["hex"] for part in vector["parts"][5:]), request.hex())

    def test_checksum(self) -> None:
        self.assertEqual(0xE3069283, crc32c(b"123456789"))

    def test_aborted_records_are_dropped_and_count_as_read(self) -> None:
        log = batch(0, 7) + batch(1, 7, True) + batch(2, 7) + batch(3, 8) + batch(4, 7, True) + batch(5, 7) + batch(6, 7, True) + batch(7, 7)
        records, end, _ = read_batches(log, 0, [(7, 7), (7, 2)])
        self.assertEqual(([0, 3, 5], 8), ([offset for offset, _, _ in records], end))
