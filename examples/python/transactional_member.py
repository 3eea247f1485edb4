#!/usr/bin/env python3
"""A range member that commits its output and its progress in one transaction, as section 6.9 of wire/krframe/PROTOCOL.md describes it.

For each input record it writes one record to the topic --output, with the same key and the value partition@offset.
"""
import argparse
import struct
import time
from typing import Any, Callable

from range_member import Member, Reader, array, check, commit_metadata, main, slot_of, text

Address = tuple[str, int]
Record = tuple[bytes | None, bytes]  # key and value

CONCURRENT_TRANSACTIONS = 51
FINAL = (10, 17, 29, 30, 42, 50, 53, 82, 87)  # error codes that no retry mends: rights, bad requests, a newer process
TIMEOUT_MS = 10000


def varint(n: int) -> bytes:
    return uvarint(n << 1 ^ n >> 63)


def uvarint(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + uvarint(n >> 7)


def compact(s: str) -> bytes:
    return uvarint(len(s.encode()) + 1) + s.encode()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def record_batch(records: list[Record], producer: bytes, sequence: int) -> bytes:
    """Returns a transactional batch. producer is the producer id and epoch as on the wire."""
    now = time.time_ns() // 10**6
    body = struct.pack(">hiqq", 16, len(records) - 1, now, now) + producer + struct.pack(">ii", sequence, len(records))
    for i, (key, value) in enumerate(records):
        record = b"\0\0" + varint(i) + (varint(-1) if key is None else varint(len(key)) + key) + varint(len(value)) + value + b"\0"
        body += varint(len(record)) + record
    return struct.pack(">qiibI", 0, 9 + len(body), -1, 2, crc32c(body)) + body


def txn_offset_commit(name: str, group: str, producer: bytes, generation: int, member: str, topic: str, partition: int, frame: str) -> bytes:
    """Returns a TxnOffsetCommit v3 of one partition, from the tagged fields of its header on. frame is a Commit in its text form."""
    sender = compact(name) + compact(group) + producer + struct.pack(">i", generation) + compact(member) + b"\0"
    return b"\0" + sender + b"\2" + compact(topic) + b"\2" + struct.pack(">iqi", partition, -1, -1) + compact(frame) + b"\0\0\0"


def code_at(from_end: int) -> Callable[[Reader], int]:
    """Reads the error code that begins so many bytes before the end of a response."""
    return lambda r: int(struct.unpack_from(">h", r.data, -from_end)[0])


class TransactionalMember(Member):
    read_committed = True

    def __init__(self, args: argparse.Namespace) -> None:
        super().__init__(args)
        self.name: str = args.group + "/" + args.worker_id  # the transactional id: a successor with this worker-id fences it
        self.txn_coordinator: Address = ("", 0)
        self.producer = b""  # id and epoch; empty: a new epoch is needed
        self.output_leaders: dict[int, Address] = {}
        self.sequences: dict[int, int] = {}
        self.output: dict[int, list[Record]] = {}  # by output partition: of exactly the records since the last commit
        self.committed: dict[int, str] = {}  # by input partition: the last frame

    def insist(self, address: Address, key: int, version: int, body: bytes, code_of: Callable[[Reader], int]) -> Reader:
        """Repeats a request while the markers of the last transaction are written, or its coordinator loads."""
        deadline = time.monotonic() + TIMEOUT_MS / 1000
        while True:
            r: Reader = self.ask(address, key, version, body)
            code = code_of(r)
            if code == 0:
                return r
            check(code not in FINAL, "error code %d from API %d" % (code, key))
            if code not in (CONCURRENT_TRANSACTIONS, 14) or time.monotonic() > deadline:
                raise ConnectionError("error code %d from API %d" % (code, key))
            time.sleep(0.01)

    def init_producer(self) -> None:
        """Begins a new epoch, which aborts a transaction that an earlier one has left open."""
        self.output_leaders, self.sequences = self.leaders_of(self.args.output), {}
        if not self.output_leaders:
            raise ConnectionError("the topic %s has no partitions" % self.args.output)
        r = self.insist(self.bootstrap, 10, 1, text(self.name) + b"\1", lambda r: r.read("ih")[1])  # FindCoordinator
        r.take(max(0, r.read("h")) + 4)  # the error message and the node id
        self.txn_coordinator = r.text(), r.read("i")
        r = self.insist(self.txn_coordinator, 22, 1, text(self.name) + struct.pack(">i", TIMEOUT_MS), code_at(12))  # InitProducerId
        self.producer = r.data[-10:]

    def join(self) -> None:
        self.output = {}  # what is left belongs to ranges that were lost
        super().join()
        self.committed = self.frames()

    def tend(self) -> bool:
        if not self.producer:
            self.init_producer()
        return bool(super().tend())

    def handle(self, partition: int, offset: int, key: bytes | None, held: Any) -> None:
        super().handle(partition, offset, key, held)
        self.output.setdefault(slot_of(key, offset) % len(self.output_leaders), []).append((key, b"%d@%d" % (partition, offset)))

    def frames(self) -> dict[int, str]:
        """Returns the exact position of each range, without RELEASE."""
        return {partition: commit_metadata([(r.lo, r.hi, r.lease, 0, r.offset, r.leader_epoch) for r in ranges])
                for partition, ranges in self.held.items() if ranges}

    def transact(self) -> None:
        sender = text(self.name) + self.producer
        for partition, records in self.output.items():
            where = array([text(self.args.output) + array([struct.pack(">i", partition)])])
            self.insist(self.txn_coordinator, 24, 1, sender + where, code_at(2))  # AddPartitionsToTxn
            for some in (records[i:i + 100] for i in range(0, len(records), 100)):
                sequence = self.sequences.get(partition, 0)
                body = text(self.name) + struct.pack(">hi", -1, TIMEOUT_MS) + where + text(record_batch(some, self.producer, sequence), "i")
                self.insist(self.output_leaders[partition], 0, 3, body, code_at(22))  # Produce
                self.sequences[partition] = (sequence + len(some)) % 2**31
        self.insist(self.txn_coordinator, 25, 1, sender + text(self.args.group), code_at(2))  # AddOffsetsToTxn
        generation = Reader(self.identity).read("i")
        for partition, frame in self.frames().items():
            body = txn_offset_commit(self.name, self.args.group, self.producer, generation, self.id, self.args.topic, partition, frame)
            self.insist(self.coordinator, 28, 3, body, code_at(5))
        self.insist(self.txn_coordinator, 26, 1, sender + b"\1", code_at(2))  # EndTxn

    def commit(self) -> bool:
        """Commits in a transaction. The ordinary commit that follows confirms the positions, and releases."""
        try:
            if self.frames() != self.committed:
                self.transact()
            if not super().commit():
                raise ConnectionError("the commit after the transaction was refused")
        except OSError:
            # Whether it was committed need not be known: the ranges come back once Kafka has decided, at the positions that count.
            self.held, self.joined, self.producer = {}, False, b""
            raise
        self.output, self.committed = {}, self.frames()
        return True


if __name__ == "__main__":
    main(TransactionalMember, __doc__, "--output")
