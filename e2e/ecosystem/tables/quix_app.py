"""Counts the records of each key in a state store. The value "delete" removes the key. Each start has an empty store."""

import os
import tempfile

from quixstreams import Application


def count(action, key, _timestamp, _headers, state):
    if action == "delete":
        state.delete("count")
    else:
        state.set("count", state.get("count", 0) + 1)
    return f"{key.decode()}={state.get('count', 0)}"


app = Application(
    broker_address=os.environ["BOOTSTRAP"],
    consumer_group="quix",
    auto_offset_reset="earliest",
    commit_every=1,
    state_dir=tempfile.mkdtemp(dir="."),
)
app.dataframe(app.topic("quix-input")).apply(count, stateful=True, metadata=True).to_topic(app.topic("quix-output"))
app.run()
