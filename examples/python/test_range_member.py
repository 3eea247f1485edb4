"""Tests without a network, the frames and slots by testdata/krframe: python3 -m unittest discover -s examples/python."""
import argparse
import contextlib
import gzip
import io
import json
import math
import pathlib
import struct
import unittest
from unittest import mock

import range_member
from range_member import Range

TOP = 2**32 - 1


def vectors(name):
    path = pathlib.Path(__file__).resolve().parents[2] / "testdata" / "krframe" / (name + ".json")
    found = json.loads(path.read_text(encoding="utf-8"))
    assert found, name
    return found


def commit(fields):
    return range_member.commit_metadata([(r["lo"], r["hi"], r["lease"], r["release"] | r["reset"] << 1, r["offset"], r["leader_epoch"])
                                         for r in fields["ranges"]])


def assigned(fields):
    """Returns the ranges in the fields of an Assignment, cut at their steps."""
    return {(t["topic"], p["partition"]): [
        Range(step["lo"], after["lo"] - 1, fields["workers"][r["worker"]]["id"], r["lease"],
              max(0, r["until"]) if r["draining"] else math.inf, step["offset"], step["leader_epoch"])
        for r in p["ranges"] for step, after in zip(r["steps"], r["steps"][1:] + [{"lo": r["hi"] + 1}])]
        for t in fields["topics"] for p in t["partitions"]}


class Frames(unittest.TestCase):
    def test_subscription(self):
        for v in (v for v in vectors("subscription") if v.get("canonical", True)):
            with self.subTest(v["name"]):
                f = v["fields"]
                held = {t["topic"]: {p["partition"]: [(r["lo"], r["hi"], r["lease"]) for r in p["ranges"]] for p in t["partitions"]}
                        for t in f["held"]}
                workers = [(w["id"], w["weight"]) for w in f["workers"]]
                self.assertEqual(v["hex"], range_member.subscription(f["applied"], workers, held, f["reset"], f["reset_millis"]).hex())

    def test_commit(self):
        fine = [v for v in vectors("metadata") if "ranges" in v.get("fields", {}) and "loads" not in v["fields"]]
        self.assertTrue(fine)
        for v in fine:
            with self.subTest(v["name"]):
                self.assertEqual(v["text"], commit(v["fields"]))

    def test_filter(self) -> None:
        want = next(v["text"] for v in vectors("rack") if v["name"] == "half of one partition")
        self.assertEqual(want, range_member.filter_rack("orders", 0, [(0, 9), (10, 2**31 - 1)]))
        self.assertEqual("", range_member.filter_rack("orders", 0, [(0, 9), (10, TOP)]))

    def test_assignment(self):
        for v in vectors("assignment"):
            with self.subTest(v["name"]):
                f = v["fields"]
                self.assertEqual((f["epoch"], f["isolation"], assigned(f)), range_member.read_assignment(bytes.fromhex(v["hex"])))

    def test_what_is_no_assignment(self):
        for v in vectors("invalid"):
            with self.subTest(v["name"]), self.assertRaises(SystemExit):
                range_member.read_assignment(bytes.fromhex(v["hex"]))

    def test_every_cut(self):
        whole = [bytes.fromhex(v["hex"]) for v in vectors("cuts") if v["kind"] == 2]
        self.assertTrue(whole)
        for frame in whole:
            range_member.read_assignment(frame)
            for n in range(len(frame)):
                with self.subTest(frame=frame.hex(), bytes=n), self.assertRaises(SystemExit):
                    range_member.read_assignment(frame[:n])

    def test_slots(self):
        for v in vectors("slots"):
            with self.subTest(v):
                key = None if v["key_hex"] is None else bytes.fromhex(v["key_hex"])
                self.assertEqual(v["slot"], "%08x" % range_member.slot_of(key, v["offset"]))


def varint(n):
    n, out = n << 1 ^ n >> 63, b""
    while n >= 128:
        out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])


def record(delta, key, value=b"v"):
    body = b"\0" + varint(0) + varint(delta) + (varint(-1) if key is None else varint(len(key)) + key)
    body += varint(len(value)) + value + varint(0)
    return varint(len(body)) + body


def batch(base, keys, last=None, attributes=0, epoch=3, magic=2):
    body = b"".join(record(i, k) for i, k in enumerate(keys))
    if attributes & 7 == 1:
        body = gzip.compress(body)
    last = len(keys) - 1 if last is None else last
    head = struct.pack(">ibIhiqqqhii", epoch, magic, 0, attributes, last, 0, 0, -1, -1, -1, len(keys))
    return struct.pack(">qi", base, len(head) + len(body)) + head + body


class Member(unittest.TestCase):
    def setUp(self):
        self.member = range_member.Member(argparse.Namespace(bootstrap="localhost:1,localhost:2", topic="t", group="g", worker_id="w", weight=100,
                                                             handler_ms=0, session_ms=10000, heartbeat_ms=1000))
        self.member.joined, self.member.next_beat, self.member.alive_until = True, math.inf, math.inf

    def hold(self, *ranges):
        """Lets the member hold ranges of partition 0, each (lo, hi, until, offset)."""
        self.member.held = {0: [Range(lo, hi, "w", 10 + i, until, offset, -1) for i, (lo, hi, until, offset) in enumerate(ranges)]}

    def offsets(self):
        return [r.offset for r in self.member.held[0]]

    def process(self, *batches):
        """Lets the member process what is in the log, and returns the offsets of its lines."""
        self.member.read_on = lambda partition, offset: range_member.read_batches(b"".join(batches), offset)
        with contextlib.redirect_stdout(io.StringIO()) as out:
            self.member.process(0, self.member.held[0])
        return [int(line.split()[2]) for line in out.getvalue().splitlines()]

    def commit(self, code=0):
        """Lets the member commit, gives the code as the answer, and returns the metadata that was sent."""
        sent = []

        def ask(address, key, version, body):
            sent.append("KR1:" + body.split(b"KR1:")[1].decode())
            self.assertEqual((8, 6), (key, version))
            return range_member.Reader(struct.pack(">ii", 0, 1) + range_member.text("t") + struct.pack(">iih", 1, 0, code))

        self.member.ask = ask
        self.member.commit()
        return sent[0]

    def test_batches(self):
        data = batch(5, [b"a", None, b""]) + batch(8, [b"b"], last=4, attributes=1) + batch(13, [b"\0\0\0\0"], attributes=32)
        records, end, _ = range_member.read_batches(data + batch(14, [b"c"])[:-1], 6)
        self.assertEqual(14, end, "gaps and control records are passed over, a batch that is cut is not")
        self.assertEqual([(5, 3, b"a"), (6, 3, None), (7, 3, b""), (8, 3, b"b")], records)

    def test_compressions_that_are_not_known_are_said(self):
        for codec in (2, 3, 4):
            with self.assertRaisesRegex(SystemExit, "gzip"):
                range_member.read_batches(batch(0, [b"a"], attributes=codec), 0)

    def test_each_range_begins_where_it_is(self):
        keys = [b"a", b"b", b"c", b"a", b"b", b"c"]
        half = range_member.slot_of(b"b", 0)
        self.hold((0, half - 1, math.inf, 1), (half, TOP, math.inf, 3))
        want = [o for o, key in enumerate(keys) if o >= (3 if range_member.slot_of(key, 0) >= half else 1)]
        self.assertEqual(want, self.process(batch(0, keys)))
        self.assertEqual([6, 6], self.offsets(), "over the records of others too")
        self.assertEqual([], self.process(batch(0, keys)), "none is processed again")

    def test_a_range_goes_on_over_what_is_no_record(self):
        self.hold((0, TOP, math.inf, 0))
        self.assertEqual([0], self.process(batch(0, [b"a"], last=9), batch(10, [b"\0\0\0\0"], attributes=32)))
        self.assertEqual([11], self.offsets())

    def test_a_progress_marker_advances_the_offset_and_the_leader_epoch(self) -> None:
        self.hold((2**31, TOP, math.inf, 0))
        self.assertEqual([2], self.process(batch(2, [b"a"]), batch(99, [b"\0\0KR"], attributes=32, epoch=4)))
        self.assertEqual([(100, 4)], [(r.offset, r.leader_epoch) for r in self.member.held[0]])

    def test_a_fetch_has_a_filter_only_if_the_daemon_offers_it(self) -> None:
        self.hold((0, 99, math.inf, 0))
        partition = struct.pack(">ihqqqii", 0, 0, 1, 1, 0, -1, -1) + range_member.text(batch(0, [b"a"]), "i")
        response = struct.pack(">ihii", 0, 0, 0, 1) + range_member.text("t") + range_member.array([partition])
        self.member.leaders = {0: ("localhost", 1)}
        for self.member.can_filter, rack in (False, ""), (True, range_member.filter_rack("t", 0, [(0, 99)])):
            self.member.ask = mock.Mock(return_value=range_member.Reader(response))
            self.assertEqual(([(0, 3, b"a")], 1, 3), self.member.read_on(0, 0))
            _, key, version, body = self.member.ask.call_args.args
            self.assertEqual((1, 11), (key, version))
            self.assertTrue(body.endswith(range_member.array([]) + range_member.text(rack)))

    def serve(self, epochs: list[int], start: int = 0, list_code: int = 0) -> list[int]:
        """Lets the member fetch twice from a log with one record for each of the leader epochs, and returns the processed offsets."""
        def ask(_address: object, key: int, _version: int, body: bytes) -> range_member.Reader:
            head = struct.pack(">ii", 0, 1) + range_member.text("t") + struct.pack(">i", 1)
            if key == 2:
                offset = start if body.endswith(struct.pack(">q", -2)) else len(epochs)
                return range_member.Reader(head + struct.pack(">ihqqi", 0, list_code, -1, offset, epochs[-1]))
            if key == 23:
                epoch, = struct.unpack(">i", body[-4:])
                return range_member.Reader(head + struct.pack(">hiiq", 0, 0, epoch, sum(e <= epoch for e in epochs)))
            offset, = struct.unpack(">q", body[-26:-18])
            data = b"".join(batch(o, [b"a"], epoch=epochs[o]) for o in range(offset, len(epochs)))
            partition = struct.pack(">ihqqqii", 0, not start <= offset <= len(epochs), -1, -1, -1, -1, -1)
            return range_member.Reader(bytes(6) + head + partition + range_member.text(data, "i"))

        self.member.ask, self.member.leaders = ask, {0: ("localhost", 1)}
        with contextlib.redirect_stdout(io.StringIO()) as out:
            for _ in range(2):
                self.member.process(0, self.member.held[0])
        return [int(line.split()[2]) for line in out.getvalue().splitlines()]

    def test_a_changed_log_is_read_from_where_it_differs(self) -> None:
        for name, epochs, start, first in [
            ("clean election", [0, 1, 1, 1, 1, 2], 0, 5), ("unclean election", [0, 1, 2, 3], 0, 2), ("regrown", [0, 1] + [2] * 6, 0, 2),
            ("shrunken", [0, 1, 1], 0, 1), ("recreated", [0, 0], 0, 0), ("retention", [1] * 9, 7, 7),
        ]:
            with self.subTest(name):
                self.member.held = {0: [Range(0, TOP, "w", 10, math.inf, 5, 1)]}
                self.assertEqual(list(range(first, len(epochs))), self.serve(epochs, start))
                for flags in 2 * (first < 5), 0:  # RESET, once
                    self.assertEqual(range_member.commit_metadata([(0, TOP, 10, flags, len(epochs), epochs[-1])]), self.commit())

    def test_a_failed_lookup_is_retried(self) -> None:
        self.hold((0, TOP, math.inf, 5))
        for code in 6, 78:
            with self.assertRaises(ConnectionError):
                self.serve([0], list_code=code)

    def test_a_deleted_topic_is_retried(self) -> None:
        self.member.leaders_of = lambda topic: {}
        with self.assertRaises(ConnectionError):
            self.member.read_on(0, 0)

    def test_a_refused_commit_is_followed_by_a_pause(self) -> None:
        self.hold((0, TOP, math.inf, 5))
        with mock.patch("time.sleep") as sleep:
            self.commit(code=14)
        sleep.assert_called_once()

    def test_a_slow_commit_does_not_discard_a_fetch(self) -> None:
        self.hold((0, TOP, math.inf, 0))
        self.member.next_beat, self.member.ask_group, self.member.commit = 0.0, mock.Mock(), mock.Mock()
        with mock.patch("time.monotonic", lambda: 1.2 * self.member.commit.call_count):
            self.assertEqual([0, 1, 2], self.process(batch(0, [b"a"] * 3)))

    def test_until_is_reached_and_not_passed(self):
        self.hold((0, TOP, 3, 0))
        self.assertEqual([0, 1, 2], self.process(batch(0, [b"a"] * 6)))
        self.assertEqual([3], self.offsets())

    def test_draining_is_released_once_and_forgotten(self):
        self.hold((0, 99, math.inf, 4), (100, TOP, 0, 4))
        self.assertEqual([], self.process(batch(4, [b"a"])), "slot d24ec4f1 is not started any more")
        ranges = [{"lo": 0, "hi": 99, "lease": 10, "offset": 5, "release": False}, {"lo": 100, "hi": TOP, "lease": 11, "offset": 4, "release": True}]
        want = commit({"ranges": [{**ranges[0], "reset": False, "leader_epoch": 3}, {**ranges[1], "reset": False, "leader_epoch": -1}]})
        self.assertEqual(want, self.commit())
        self.assertEqual([(0, 99)], [(r.lo, r.hi) for r in self.member.held[0]])

    def test_a_release_that_is_refused_is_kept_until_the_next_assignment(self):
        self.hold((0, TOP, 0, 4))
        self.commit(code=range_member.REBALANCE_IN_PROGRESS)
        self.assertEqual([4], self.offsets())
        self.assertFalse(self.member.joined, "it joins again")

    def test_who_stops_gives_everything_back(self):
        self.hold((0, TOP, math.inf, 4))
        self.member.stopping = True
        self.assertEqual([], self.process(batch(4, [b"a"])))
        self.assertEqual(commit({"ranges": [{"lo": 0, "hi": TOP, "lease": 10, "offset": 4, "release": True, "reset": False, "leader_epoch": -1}]}), self.commit())
        self.assertEqual([], self.member.held[0])

    def test_a_slow_commit_leaves_time_for_records(self) -> None:
        self.hold((0, TOP, math.inf, 0))
        self.member.next_beat, self.member.ask_group, self.member.commit = 0.0, mock.Mock(), mock.Mock()
        with mock.patch("time.monotonic", lambda: 5.0 * self.member.commit.call_count):
            self.member.tend(), self.member.tend()
        self.member.commit.assert_called_once()

    def test_a_removed_member_holds_nothing(self):
        self.hold((0, TOP, math.inf, 0))
        with self.assertRaises(ConnectionError):
            self.member.judge(range_member.UNKNOWN_MEMBER_ID)
        self.assertEqual(({}, "", False), (self.member.held, self.member.id, self.member.joined))

    def test_every_bootstrap_address_is_tried(self):
        asked = []

        def ask(address, *_):
            asked.append(address)
            self.member.stopping = len(asked) == 3
            raise ConnectionRefusedError("nobody is there")

        self.member.ask, self.member.alive_until = ask, 0.0
        with contextlib.redirect_stderr(io.StringIO()):
            self.member.run()
        self.assertEqual([("localhost", "1"), ("localhost", "2"), ("localhost", "1")], asked)

    def test_no_record_is_started_when_the_session_may_be_over(self):
        self.hold((0, TOP, math.inf, 0))
        self.member.alive_until = 0.0
        self.assertEqual([], self.process(batch(0, [b"a"] * 3)))
        self.assertEqual([0], self.offsets())


if __name__ == "__main__":
    unittest.main()
