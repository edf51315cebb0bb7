"""Copies the input with Quix Streams, one transaction per checkpoint."""

import os

from quixstreams import Application

NAME = os.environ["NAME"]

# With a broker address, Quix Streams does not contact Quix Cloud.
application = Application(
    broker_address=os.environ["BOOTSTRAP"],
    consumer_group=NAME,
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    # At the default of five seconds, few faults would hit a commit.
    commit_interval=0.1,
    producer_extra_config={"transactional.id": f"{NAME}-producer"},
    state_dir=os.environ["STATE_DIR"],
    loglevel="WARNING",
)
source = application.topic("input", value_deserializer="str")
application.dataframe(source).to_topic(application.topic(NAME, value_serializer="str"))
application.run()
