"""An instance of a Quix Streams application that counts records by key, in a store with a changelog."""

import sys
from typing import Any

from quixstreams import Application, State, message_context


def count(value: str, key: str, _timestamp: int, _headers: Any, state: State) -> str:
    total = state.get("count", 0) + 1
    state.set("count", total)
    return f"{message_context().partition} {key} {value} {total}"


def main() -> None:
    args = dict(arg.split("=", 1) for arg in sys.argv[1:])
    app = Application(
        broker_address=args["bootstrap"],
        consumer_group=args["job"],
        auto_offset_reset="earliest",
        processing_guarantee="exactly-once" if "output" in args else "at-least-once",
        commit_interval=1.0,
        state_dir=args["dir"],
        consumer_extra_config={"session.timeout.ms": 10000, "heartbeat.interval.ms": 500},
        # The open transaction of a killed instance holds its successor back for so long.
        producer_extra_config={"transaction.timeout.ms": 20000},
    )
    topic = app.topic(args["topic"], key_deserializer="str", value_deserializer="str")
    counted = app.dataframe(topic).apply(count, stateful=True, metadata=True)
    if "output" in args:
        counted.to_topic(app.topic(args["output"], key_serializer="str", value_serializer="str"))
    else:
        counted.update(lambda delivery: print("record", args["job"], delivery, flush=True))
    app.run()


main()
