"""The arguments and the output of the Python applications."""

import json
import signal
import sys
import threading
import time
from pathlib import Path

habit, bootstrap, topic, group = sys.argv[1:5]
directory = Path(sys.argv[5])
stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())


def in_outage() -> bool:
    return (directory / "outage").exists()


def emit(event: str, **fields: object) -> None:
    print(json.dumps({"event": event, "t": time.time_ns() // 1000, **fields}), flush=True)
