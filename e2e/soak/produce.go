// The producer. With a rate it is an open loop: latency counts from the time at which a record was due.

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The partitions of a topic take turns to receive a burst. That keeps batches small, so the broker must rewrite them.
const (
	burstRecords = 4
	burstBytes   = burstRecords * recordBytes
)

const stallLimit = time.Minute

type producer struct {
	client *kgo.Client
	load   *workload
	stats  *statistics
	bytes  float64
}

func newProducer(load *workload, stats *statistics) *producer {
	// Apache Kafka can take many seconds to create the partitions of topics that it has already confirmed.
	return &producer{client: newClient(kgo.UnknownTopicRetries(-1)), load: load, stats: stats}
}

// warmUp writes to each partition, so that the measurement includes neither connecting nor creating topics.
func (pr *producer) warmUp() {
	for _, topic := range pr.load.topics() {
		if topic.source == nil {
			for _, p := range topic.partitions {
				pr.sendBurst(p, time.Time{})
			}
		}
	}
	must(pr.client.Flush(context.Background()))
}

func (pr *producer) run(ctx context.Context, bytesPerSecond float64, begun time.Time) {
	for pause(ctx, 2*time.Millisecond) {
		elapsed := time.Since(begun).Seconds()
		if bytesPerSecond == 0 {
			for range (windowBytes - pr.load.lagRecords()*recordBytes) / burstBytes {
				// The soak runs at half this rate. Doubling the limits of the topics gives both the same mix.
				pr.sendBurst(pr.nextPartition(2*elapsed), time.Now())
			}
		}
		for pr.bytes < elapsed*bytesPerSecond {
			due := pr.bytes / bytesPerSecond
			pr.sendBurst(pr.nextPartition(due), begun.Add(time.Duration(due*float64(time.Second))))
		}
	}
	must(pr.client.Flush(context.Background()))
}

func (pr *producer) nextPartition(seconds float64) *partition {
	chosen := pr.load.bulk
	for _, topic := range pr.load.topics() {
		if float64(topic.bursts*burstBytes) < min(topic.share*pr.bytes, topic.maxBytesPerSecond*seconds) {
			chosen = topic
			break
		}
	}
	pr.bytes += burstBytes
	chosen.bursts++
	return chosen.partitions[chosen.bursts%int64(len(chosen.partitions))]
}

// sendBurst measures the latency unless `due` is zero.
func (pr *producer) sendBurst(p *partition, due time.Time) {
	acknowledge := func(record *kgo.Record, err error) {
		if err != nil {
			must(fmt.Errorf("producing to %v: %w", p, err))
		}
		if number := p.acknowledged.Add(1) - 1; record.Offset != number {
			must(fmt.Errorf("%v acknowledged record %d with offset %d", p, number, record.Offset))
		}
		if !due.IsZero() {
			pr.stats.addAcknowledgement(record, time.Since(due))
		}
	}
	for range burstRecords {
		number := p.sent.Add(1) - 1
		record := &kgo.Record{Topic: p.topic.name, Partition: p.index, Key: p.key(number), Value: p.value(number)}
		pr.client.Produce(context.Background(), record, acknowledge)
	}
}

// failOnStall ends the soak when the brokers stop acknowledging, because the client would retry indefinitely.
func (pr *producer) failOnStall() {
	previous := int64(-1)
	for range time.Tick(stallLimit) {
		acknowledged := pr.load.sum(func(p *partition) int64 { return p.acknowledged.Load() })
		if waiting := pr.client.BufferedProduceBytes(); acknowledged == previous && waiting > 0 {
			must(fmt.Errorf("no acknowledgement for %v, with %d bytes waiting", stallLimit, waiting))
		}
		previous = acknowledged
	}
}
