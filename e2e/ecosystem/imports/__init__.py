"""The checks of `ottla import kafka`, with Apache Kafka as the source. docs/internals/reliability.md describes them."""
