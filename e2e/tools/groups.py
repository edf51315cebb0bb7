"""Scenarios of share groups, consumer groups and `__consumer_offsets`."""

from runner import ADMIN


def share_groups():
    ADMIN.run("kafka-topics --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true")
    queue = "errors.deadletterqueue.topic.name=dlq.jobs,errors.deadletterqueue.copy.record.enable=true"
    ADMIN.run(f"kafka-configs --entity-type groups --entity-name workers --alter --add-config {queue}")
    ADMIN.run("kafka-console-producer --sync --topic jobs", stdin="poison\n")
    groups = "kafka-share-groups --group workers"
    ADMIN.run(f"{groups} --reset-offsets --topic jobs --to-earliest --execute", r"^workers +jobs +0 +0")
    ADMIN.run(f"{groups} --describe", r"^workers +jobs +\d +0 +1")
    ADMIN.run("kafka-console-share-consumer --group workers --topic jobs --max-messages 1 --reject", "^poison$")
    letters = "kafka-console-consumer --topic dlq.jobs --from-beginning --max-messages 1 --formatter-property print.headers=true"
    ADMIN.run(f"{letters} --group auditors --command-property group.protocol=consumer", r"__dlq.errors.group:workers.*\tpoison$")
    ADMIN.run("kafka-groups --list", r"^workers +Share +share", r"^auditors +Consumer +consumer")
    ADMIN.run(f"{groups} --delete-offsets --topic jobs", r"^jobs +Successful")
    ADMIN.run(f"{groups} --delete", "successful")


def offsets_topic():
    ADMIN.run("kafka-console-producer --sync --topic watched", stdin="record\n")
    ADMIN.run("kafka-console-consumer --topic watched --group watchers --from-beginning --max-messages 1")
    ADMIN.run("kafka-consumer-groups --describe --group watchers", r"^watchers +watched +\d +1 +1 +0")
    read = "kafka-console-consumer --topic __consumer_offsets --from-beginning --timeout-ms 8000 --formatter org.apache.kafka.tools.consumer"
    ADMIN.run(f"{read}.OffsetsMessageFormatter", r'"group":"watchers","topic":"watched","partition":\d\}\},"value":\{"version":\d,"data":\{"offset":1,')
    ADMIN.run(f"{read}.GroupMetadataMessageFormatter", r'"group":"watchers"\}\},"value":\{"version":\d,"data":\{"protocolType":"consumer","generation":2,')
