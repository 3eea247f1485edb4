"""What the Python drivers share: the arguments they take and the lines they print."""

import argparse
import faulthandler
import json
import os
import signal
import sys
import time
import typing

HEARTBEAT_MS = 500
REBALANCE_MS = 10000
MAX_POLL = 100
DEFAULT_ID = "default"  # as --member: the library's default client id
FAULT = os.environ.get("INTEROP_FAULT", "")
BACKOFF_SECONDS = 0.5


class Stop:
    """Becomes true at SIGTERM or an interrupt."""

    def __init__(self):
        self.asked = False
        signal.signal(signal.SIGTERM, self._ask)
        signal.signal(signal.SIGINT, self._ask)

    def _ask(self, *_):
        self.asked = True
        faulthandler.dump_traceback_later(30)  # shows where a client hangs that does not close

    def __bool__(self):
        return self.asked


def parse():
    p = argparse.ArgumentParser()
    for name in ("bootstrap", "topic", "group", "member"):
        p.add_argument("--" + name, required=True)
    p.add_argument("--instance", default="")
    p.add_argument("--variant", default="")
    p.add_argument("--isolation", default="read_uncommitted")
    return p.parse_args()


def session_ms(args):
    """A static member is started again within its session, also on a busy machine."""
    return 30000 if args.instance else 6000


class Login(typing.NamedTuple):
    """How to reach brokers that have TLS and ask for a password: SASL_SSL with PLAIN."""

    ca: str
    user: str
    password: str


def login() -> Login | None:
    """What the environment says; None: PLAINTEXT."""
    ca = os.environ.get("INTEROP_CA", "")
    return Login(ca, os.environ["INTEROP_USER"], os.environ["INTEROP_PASSWORD"]) if ca else None


def emit(**line):
    line["t"] = time.time_ns() // 1000
    os.write(1, (json.dumps(line) + "\n").encode())


def record(topic, partition, offset, key):
    emit(event="record", topic=topic, partition=partition, offset=offset, key=None if key is None else key.decode())


def fails(topic, partition, offset, value):
    """Whether the handler has failed on a record; see README.md. After a crash or a hang it does not return."""
    if not FAULT or not (value.startswith(b"bad") or os.path.exists(os.environ.get("INTEROP_OUTAGE", ""))):
        return False
    emit(event="failed", topic=topic, partition=partition, offset=offset)
    if FAULT == "crash":
        os._exit(1)
    while FAULT == "hang":
        signal.pause()
    time.sleep(BACKOFF_SECONDS)
    return True


def assigned(partitions):
    emit(event="assigned", partitions=sorted(partitions))


def revoked(partitions):
    emit(event="revoked", partitions=sorted(partitions))


def committed(offsets):
    if offsets:
        emit(event="committed", offsets={str(p): o for p, o in offsets.items()})


def problem(what, error):
    print(what + ":", error, file=sys.stderr, flush=True)
