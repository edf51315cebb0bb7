apiVersion: v2
name: ottla
description: A Kafka-compatible event broker, as one node with a volume or as a cluster on a bucket
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.25.0-0"
keywords: [kafka, broker, streaming]
