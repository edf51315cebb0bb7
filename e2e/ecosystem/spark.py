"""Spark Structured Streaming copies a topic with aborted transactions, and resumes after the broker is killed."""

from harness import client
from harness.checks import exactly_once
from harness.packages import compile_java, java, maven

ARTIFACTS = ["org.apache.spark:spark-sql_2.13:4.2.0", "org.apache.spark:spark-sql-kafka-0-10_2.13:4.2.0"]
OPENS = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in ["java.lang.invoke", "java.nio", "sun.nio.ch"]]


def exercise(run):
    class_path = compile_java("SparkJob", maven("spark", ARTIFACTS))
    broker = run.start_broker()
    client.create_topics(broker, "input", "output")
    values = []
    for name in ["first", "resumed"]:
        if values:
            run.kill_and_restart(broker.process)
        new_values = client.numbered(name, 0, 600)
        values += new_values
        client.produce(broker, "input", new_values[:300])
        client.produce_aborted(broker, "input")
        client.produce(broker, "input", new_values[300:])
        run.complete(name, java(class_path, *OPENS, "SparkJob", broker.address), {"SPARK_LOCAL_IP": "127.0.0.1"})
        exactly_once(client.read(broker, "output"), values, f"output of the {name} query")
    return f"{len(values)} records copied once by 2 runs of one query, without the aborted ones"
