#!/usr/bin/env python3
"""A range member: a consumer that shares the partitions of a topic with others by key ranges, as wire/krframe/PROTOCOL.md describes it.

It prints one line for each record: topic partition offset key worker lease start end. The key is percent-encoded, * is a
null key and '' an empty one; start and end are nanoseconds of the monotonic clock.
"""
import argparse
import base64
import dataclasses
import gzip
import math
import signal
import socket
import struct
import sys
import time
from typing import Any
from urllib.parse import quote

NOT_NOW = (3, 5, 6, 7, 9, 14, 15, 16, 56, 74, 75, 78)  # error codes: a broker or a coordinator is not there, or not yet
OFFSET_OUT_OF_RANGE, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS = 1, 22, 25, 27

# Slots that a worker has processed up to one offset. It gives them back at the offset until: 0 is at once, math.inf never.
Range = dataclasses.make_dataclass("Range", ["lo", "hi", "worker", "lease", "until", "offset", "leader_epoch"])


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, n):
        check(0 <= n <= len(self.data) - self.at, "the bytes end too early")
        self.at += n
        return self.data[self.at - n:self.at]

    def read(self, letters):
        """Returns a number for each letter of the module struct, and a single one as it is."""
        numbers = struct.unpack(">" + letters, self.take(struct.calcsize(">" + letters)))
        return numbers if len(numbers) > 1 else numbers[0]

    def text(self):
        return self.take(self.read("H")).decode()

    def varint(self):
        value = shift = 0
        while shift == 0 or byte > 127:
            byte = self.read("B")
            value, shift = value | (byte & 127) << shift, shift + 7
        return value >> 1 ^ -(value & 1)


def check(condition, reason):
    if not condition:
        sys.exit("range_member: " + reason)


def text(s, size="H"):
    """Packs a string, or bytes, after its length."""
    data = s.encode() if isinstance(s, str) else s
    return struct.pack(">" + size, len(data)) + data


def array(items, size="i"):
    return struct.pack(">" + size, len(items)) + b"".join(items)


def subscription(applied, workers, held, reset=0, reset_millis=0):
    """Workers are (id, weight); held is {topic: {partition: [(lo, hi, lease)…]}}, all in ascending order."""
    workers = [text(worker) + struct.pack(">I", weight) for worker, weight in workers]
    topics = [text(topic) + array([struct.pack(">i", partition) + array([struct.pack(">IIQ", *r) for r in ranges], "H")
                                   for partition, ranges in partitions.items()], "H") for topic, partitions in held.items()]
    return b"KR\1\1\1" + struct.pack(">QBq", applied, reset, reset_millis) + array(workers, "H") + array(topics, "H") + b"\0\0"


def commit_metadata(ranges):
    """Returns a Commit in its text form. Ranges are (lo, hi, lease, flags, offset, leader epoch) in ascending order."""
    return text_form(b"KR\1\3\1\1" + array([struct.pack(">IIQBqi", *r) for r in ranges], "H") + b"\0\0")


def text_form(frame: bytes) -> str:
    return "KR1:" + base64.urlsafe_b64encode(frame).decode().rstrip("=")


def filter_rack(topic: str, partition: int, ranges: list[tuple[int, int]]) -> str:
    """Returns the rack of a Fetch for the ascending ranges (lo, hi) of one partition: a Filter, or "" if they are all of it."""
    joined: list[tuple[int, int]] = []
    for lo, hi in ranges:
        joined.append((joined.pop()[0] if joined and joined[-1][1] + 1 == lo else lo, hi))
    if joined == [(0, 2**32 - 1)]:
        return ""
    partitions = array([struct.pack(">i", partition) + array([struct.pack(">II", *r) for r in joined], "H")], "H")
    return text_form(b"KR\1\7\1" + array([text(topic) + partitions], "H") + text("") + b"\0\0")


def read_assignment(data):
    """Returns the epoch and the isolation of an Assignment, and {(topic, partition): [Range…]}."""
    r, assigned = Reader(data), {}
    check(r.take(5) == b"KR\1\2\1", "it is no Assignment of version 1")
    epoch, isolation, max_steps = r.read("QBH")
    workers = [r.text() for _ in range(r.read("H"))]
    check(epoch < 2**63 and isolation < 2 and max_steps and "" not in workers and len(set(workers)) == len(workers), "its head")
    for topic in (r.text() for _ in range(r.read("H"))):
        for partition in (r.read("i") for _ in range(r.read("H"))):
            ranges = assigned[topic, partition] = []
            for lo, hi, worker, lease, flags in (r.read("IIHQB") for _ in range(r.read("H"))):
                until = r.read("q") if flags & 2 else 0 if flags & 1 else math.inf  # 1: DRAINING, 2: UNTIL
                steps = [r.read("Iqi") for _ in range(r.read("H"))]
                check(flags in (0, 1, 3) and until >= 0 and worker < len(workers) and 0 < lease < 2**63, "a range")
                check(steps and steps[0][0] == lo and all(step[2] >= -1 for step in steps), "the steps of a range")
                for (start, *position), end in zip(steps, [step[0] - 1 for step in steps[1:]] + [hi]):
                    check(start <= end and (not ranges or ranges[-1].hi < start), "slots do not ascend")
                    ranges.append(Range(start, end, workers[worker], lease, until, *position))
    for _, size in (r.read("HI") for _ in range(r.read("H"))):
        r.take(size)  # a tagged field; none is known
    check(r.at == len(data), "it goes on after its end")
    return epoch, isolation, assigned


def slot_of(key, offset):
    """Returns the slot of a record: the high half of XXH64, with seed 0, of its key, or of its offset if the key is null."""
    p1, p2, p3, p4, p5 = 0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5
    mask, data = 2**64 - 1, struct.pack(">q", offset) if key is None else key

    def rotate(x, by):
        return (x << by | (x & mask) >> 64 - by) & mask

    def mix(lane, value):
        return rotate(lane + value * p2, 31) * p1 & mask

    n, h = len(data), p5
    if n >= 32:
        lanes = [p1 + p2, p2, 0, -p1]
        for stripe in struct.iter_unpack("<4Q", data[:n & ~31]):
            lanes = [mix(lane, value) for lane, value in zip(lanes, stripe)]
        h = sum(rotate(lane, by) for lane, by in zip(lanes, (1, 7, 12, 18)))
        for lane in lanes:
            h = (h ^ mix(0, lane)) * p1 + p4
    h += n
    for value, in struct.iter_unpack("<Q", data[n & ~31:n & ~7]):
        h = rotate(h ^ mix(0, value), 27) * p1 + p4
    for value, in struct.iter_unpack("<I", data[n & ~7:n & ~3]):
        h = rotate(h ^ value * p1, 23) * p2 + p3
    for value in data[n & ~3:]:
        h = rotate(h ^ value * p5, 11) * p1
    h &= mask
    h = (h ^ h >> 33) * p2 & mask
    h = (h ^ h >> 29) * p3 & mask
    return (h ^ h >> 32) >> 32


def read_batches(data, start, aborted=()):
    """Returns the records in what was read from an offset on, as (offset, leader epoch, key), the offset that follows, and
    the leader epoch of the last batch. That batch may be a progress marker, a control batch like any other.

    aborted lists the transactions to drop, as (producer id, first offset).
    """
    records, end, last_epoch, r = [], start, -1, Reader(data)
    while len(data) - r.at >= 61:
        base, size, epoch, magic, _, attributes, last = r.read("qiibIhi")
        if size - 15 > len(data) - r.at:
            break  # the last batch may be cut
        check(magic == 2 and attributes & 7 < 2, "only uncompressed record batches and gzip can be read here")
        producer, body, end, last_epoch = r.read("qqqhii")[2], r.take(size - 49), base + last + 1, epoch
        dropped = [(p, first) for p, first in aborted if p == producer and first < end and attributes & 16]
        if attributes & 32:  # a marker ends the transaction
            aborted = [a for a in aborted if a not in dropped]
        batch = Reader(gzip.decompress(body) if attributes & 7 else body)
        while batch.at < len(batch.data) and not dropped and not attributes & 32:  # control records are passed over
            record = Reader(batch.take(batch.varint()))
            _, _, offset, size = record.read("b"), record.varint(), base + record.varint(), record.varint()
            records.append((offset, epoch, record.take(size) if size >= 0 else None))
    return records, end, last_epoch


class Member:
    read_committed = False
    can_filter = False  # the daemon offers filtered fetch

    def __init__(self, args):
        self.args, self.streams, self.coordinator, self.leaders = args, {}, None, {}
        self.bootstrap, *self.others = [tuple(address.rsplit(":", 1)) for address in args.bootstrap.split(",")]
        self.id, self.identity, self.applied, self.held = "", b"", 0, {}  # held: {partition: [Range…]}
        self.joined, self.stopping, self.next_beat, self.alive_until = False, False, 0.0, 0.0
        self.rewound = set()  # partitions whose next commit has RESET

    def ask(self, address, key, version, body):
        """Sends a request, on one connection to each address, and returns a reader of the answer."""
        if address not in self.streams:  # JoinGroup may take as long as the rebalance timeout, 60 s
            self.streams[address] = socket.create_connection(address, timeout=65).makefile("rwb")
        self.streams[address].write(text(struct.pack(">hhi", key, version, 0) + text("range_member") + body, "i"))
        self.streams[address].flush()
        answer = self.streams[address].read(int.from_bytes(self.streams[address].read(4), "big"))
        if not answer:
            raise ConnectionError("the connection was closed")
        return Reader(answer[4:])

    def ask_group(self, key, version, body):
        """Asks the coordinator, and returns a reader of what follows the error code, if there was none."""
        sent, r = time.monotonic(), self.ask(self.coordinator, key, version, text(self.args.group) + body)
        self.judge(r.read("ih")[1])  # after the throttle time
        self.alive_until = sent + self.args.session_ms / 1000 * 0.9
        return r

    def judge(self, code):
        """Does what an error code asks for."""
        check(code in (0, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS, *NOT_NOW), "error code %d" % code)
        self.joined = self.joined and code in (0, *NOT_NOW)
        if code == UNKNOWN_MEMBER_ID:
            self.id, self.held, self.alive_until = "", {}, 0.0
        if code != 0:
            raise ConnectionError("error code %d" % code)

    def join(self):
        """Joins, or joins again, and begins where the Assignment says, which is where it was if all was committed."""
        held = {partition: [(r.lo, r.hi, r.lease) for r in ranges] for partition, ranges in sorted(self.held.items())}
        frame = subscription(self.applied, [(self.args.worker_id, self.args.weight)], {self.args.topic: held})
        metadata = b"\0\0" + array([text(self.args.topic)]) + text(frame, "i")
        r = self.ask_group(11, 3, struct.pack(">ii", self.args.session_ms, 60000) + text(self.id) + text("consumer")
                           + array([text("keyrange") + text(metadata, "i")]))
        generation, _, _, self.id = r.read("i"), r.text(), r.text(), r.text()
        self.identity = struct.pack(">i", generation) + text(self.id)
        r = self.ask_group(14, 2, self.identity + array([]))
        r.read("ih"), [(r.text(), r.take(4 * r.read("i"))) for _ in range(r.read("i"))]  # what the frame says better
        self.applied, isolation, assigned = read_assignment(r.take(r.read("i")))
        self.rewound.clear()
        self.read_committed = type(self).read_committed or isolation == 1
        self.held, self.joined, self.next_beat = {partition: ranges for (_, partition), ranges in assigned.items()}, True, 0.0

    def commit(self):
        """Commits all that is held, and gives back what is finished, or everything if the member stops. Tells whether all was taken."""
        rows = [struct.pack(">iqi", partition, -1, -1) + text(commit_metadata([
            (r.lo, r.hi, r.lease, (self.stopping or r.offset >= r.until) | 2 * (partition in self.rewound), r.offset, r.leader_epoch)
            for r in ranges])) for partition, ranges in self.held.items()]
        r = self.ask(self.coordinator, 8, 6, text(self.args.group) + self.identity + array([text(self.args.topic) + array(rows)]))
        r.read("ii"), r.text()  # throttle time, one topic
        codes = dict(r.read("ih") for _ in range(r.read("i")))
        for partition, code in codes.items():
            if code == 0:
                self.rewound.discard(partition)
                self.held[partition] = [r for r in self.held[partition] if not self.stopping and r.offset < r.until]
            self.joined = self.joined and code == 0  # the next Assignment says what holds
        if any(codes.values()):
            time.sleep(0.1)  # the commit after the join may be refused too
        return not any(codes.values())

    def leaders_of(self, topic: str) -> dict[int, tuple[str, int]]:
        r, leaders = self.ask(self.bootstrap, 3, 0, array([text(topic)])), {}
        brokers = {r.read("i"): (r.text(), r.read("i")) for _ in range(r.read("i"))}
        r.read("ih"), r.text()  # one topic
        for _, number, leader in (r.read("hii") for _ in range(r.read("i"))):
            r.take(4 * r.read("i")), r.take(4 * r.read("i"))  # replicas, and those in sync
            leaders[number] = brokers.get(leader, ("", 0))
        return leaders

    def list_offset(self, partition: int, timestamp: int) -> tuple[int, int]:
        """Returns the log start (timestamp -2) or the log end (-1), and its leader epoch."""
        row = array([text(self.args.topic) + array([struct.pack(">iiq", partition, -1, timestamp)])])
        r = self.ask(self.leaders[partition], 2, 4, struct.pack(">ib", -1, 0) + row)
        r.read("ii"), r.text(), r.read("ii")  # throttle time, one topic, one partition
        code, _, offset, epoch = r.read("hqqi")
        self.judge(code)
        return offset, epoch

    def end_of(self, partition: int, epoch: int) -> int:
        """Returns the offset at which a leader epoch ends, or -1 if the leader does not know."""
        row = array([text(self.args.topic) + array([struct.pack(">iii", partition, -1, epoch)])])
        r = self.ask(self.leaders[partition], 23, 2, row)
        r.read("ii"), r.text(), r.read("i")  # throttle time, one topic, one partition
        code, _, _, end = r.read("hiiq")
        self.judge(code)
        return int(end)

    def rewind(self, partition: int, offset: int) -> None:
        """Goes back to the offset below which a truncated log is unchanged."""
        for r in self.held[partition]:
            if r.offset > offset:
                r.offset, r.leader_epoch = offset, -1
                self.rewound.add(partition)

    def relocate(self, partition: int, offset: int) -> int:
        """Returns where to go on after OFFSET_OUT_OF_RANGE. That is never the log end: new records may lie below it."""
        start, _ = self.list_offset(partition, -2)
        if start > offset:  # records were deleted that nobody has processed
            return start
        _, leader_epoch = self.list_offset(partition, -1)
        trusted = min([leader_epoch - 1] + [r.leader_epoch for r in self.held[partition] if r.leader_epoch >= 0])
        unchanged = min(offset, max(start, self.end_of(partition, trusted))) if trusted >= 0 else start
        self.rewind(partition, unchanged)
        if unchanged == offset:
            raise ConnectionError("offset %d is out of range" % offset)
        return unchanged

    def validate(self, partition: int, epoch: int) -> bool:
        """Checks the positions from before a leader epoch, since a truncated log may have regrown. Tells whether all hold."""
        for former, offset in sorted({(r.leader_epoch, r.offset) for r in self.held[partition] if 0 <= r.leader_epoch < epoch}):
            end = self.end_of(partition, former)
            if 0 <= end < offset:
                self.rewind(partition, end)
                return False
        return True

    def read_on(self, partition, offset):
        """Reads a partition from an offset on."""
        if partition not in self.leaders:
            self.leaders = self.leaders_of(self.args.topic)
        if partition not in self.leaders:
            raise ConnectionError("partition %d has no leader" % partition)
        # Ranges are granted only between two fetches, so a response never advances a range that its filter did not name.
        rack = filter_rack(self.args.topic, partition, [(r.lo, r.hi) for r in self.held[partition]]) if self.can_filter else ""
        row = array([text(self.args.topic) + array([struct.pack(">iiqqi", partition, -1, offset, -1, 1 << 16)])])
        head = struct.pack(">iiiibii", -1, 50, 1, 1 << 16, self.read_committed, 0, -1)  # no fetch session
        r = self.ask(self.leaders[partition], 1, 11, head + row + array([]) + text(rack))
        self.judge(r.read("ihi")[1])  # between the throttle time and the session id
        r.read("i"), r.text(), r.read("ii")  # one topic, one partition
        code, aborted, size = r.read("hqqq")[0], [r.read("qq") for _ in range(r.read("i"))], r.read("ii")[1]
        if code == OFFSET_OUT_OF_RANGE:
            return [], self.relocate(partition, offset), -1
        self.judge(code)
        records, end, last_epoch = read_batches(r.take(max(0, size)), offset, aborted)
        return (records, end, last_epoch) if self.validate(partition, last_epoch) else ([], 0, -1)

    def handle(self, partition: int, offset: int, key: bytes | None, held: Any) -> None:
        """Processes a record of the Range held."""
        start, name = time.monotonic_ns(), "*" if key is None else quote(key, safe="") or "''"
        time.sleep(self.args.handler_ms / 1000)
        print(self.args.topic, partition, offset, name, held.worker, held.lease, start, time.monotonic_ns(), flush=True)

    def process(self, partition, ranges):
        """Reads a partition on from where the first of its ranges is, and processes records for half a second at most."""
        records, end, last_epoch = self.read_on(partition, min(r.offset for r in ranges))
        if records and not self.tend():  # before the half second begins, which a slow commit would use up
            return
        pause = time.monotonic() + 0.5
        for offset, epoch, key in records:
            slot = slot_of(key, offset)
            for r in ranges:
                if r.offset <= offset < r.until:
                    if time.monotonic() > pause or not self.tend():
                        return
                    if r.lo <= slot <= r.hi:
                        self.handle(partition, offset, key, r)
                    r.offset, r.leader_epoch = offset + 1, epoch
        for r in ranges:
            if r.offset < min(end, r.until):  # over gaps, control records and the records that the daemon has omitted
                r.offset, r.leader_epoch = min(end, r.until), last_epoch

    def tend(self):
        """Sends a heartbeat and commits, if it is time for it. Tells whether to go on with what is held."""
        if time.monotonic() >= self.next_beat:
            self.ask_group(12, 2, self.identity)
            if self.held:
                self.commit()
            self.next_beat = time.monotonic() + self.args.heartbeat_ms / 1000  # from now, or slow commits would leave no time for records
        return self.joined and not self.stopping and time.monotonic() < self.alive_until

    def run(self):
        while not self.stopping or time.monotonic() < self.alive_until:
            try:
                if not self.coordinator:
                    features = self.ask(self.bootstrap, 18, 3, b"\0\7python\0021\0").data  # of ApiVersions
                    check(b"keyrange.version\0\1" in features, "the coordinator does not know key ranges")
                    self.can_filter = b"keyrange.filter\0\1" in features
                    r = self.ask(self.bootstrap, 10, 0, text(self.args.group))
                    self.judge(r.read("hi")[0])
                    self.coordinator = r.text(), r.read("i")
                if time.monotonic() >= self.alive_until:  # the session may be over, and others may have what was held
                    self.held, self.joined = {}, False
                if self.held and (self.stopping or not self.joined):
                    self.commit()
                if self.stopping:
                    return self.ask_group(13, 2, text(self.id))
                if not self.joined:
                    self.join()
                if self.tend() and not any(self.held.values()):
                    time.sleep(0.05)
                for partition in list(self.held):
                    if self.held[partition] and self.joined:
                        self.process(partition, self.held[partition])
            except OSError as e:
                print("again: %s" % e, file=sys.stderr)
                self.streams, self.coordinator, self.leaders = {}, None, {}
                self.bootstrap, *self.others = self.others + [self.bootstrap]  # the next one, if there are several
                time.sleep(0.1)


def main(kind: type[Member], description: str | None, *required: str) -> None:
    p = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("--bootstrap", "--group", "--topic", "--worker-id", *required):
        p.add_argument(name, required=True)
    for name, default in {"--weight": 100, "--handler-ms": 0, "--session-ms": 10000, "--heartbeat-ms": 1000}.items():
        p.add_argument(name, type=int, default=default, help="default %(default)s")
    member = kind(p.parse_args())
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, lambda *_: setattr(member, "stopping", True))
    member.run()


if __name__ == "__main__":
    main(Member, __doc__)
