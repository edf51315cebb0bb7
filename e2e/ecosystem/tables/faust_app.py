"""faust_app.py worker: counts the records of each key in a table. The value "delete" removes the key."""

import os

import faust

app = faust.App("faust", broker=f"kafka://{os.environ['BOOTSTRAP']}", store="memory://", topic_partitions=1, web_enabled=False)
counts = app.Table("counts", default=int)
output = app.topic("faust-output", value_serializer="json")


@app.agent(app.topic("faust-input", key_serializer="raw", value_serializer="json"))
async def count(stream):
    async for raw_key, action in stream.items():
        key = raw_key.decode()
        if action == "delete":
            del counts[key]
        else:
            counts[key] += 1
        await output.send(value=f"{key}={counts[key]}")


if __name__ == "__main__":
    app.main()
