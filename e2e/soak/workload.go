// The topics, their shares of the traffic, and the progress of each partition.

package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Retention runs only every five minutes, so at high rates DeleteRecords holds the bulk topic at this size.
const bulkLimitBytes = 10e9

type topic struct {
	name       string
	partitions []*partition
	settings   map[string]any
	// The topic takes this share of the traffic, up to a rate that bounds its size. The bulk topic takes the rest.
	share             float64
	maxBytesPerSecond float64
	// Only in the compacted topic: the number of keys in each partition.
	keys uint64
	// Only in the output of the pipeline: its input.
	source *topic
	// Only the producer uses this count.
	bursts int64
}

// The records of a partition are numbered from 0. Without transactions, the number of a record is its offset.
type partition struct {
	topic        *topic
	index        int32
	seed         uint64
	sent         atomic.Int64
	acknowledged atomic.Int64
	verified     atomic.Int64
}

type workload struct {
	bulk, kept, compacted, purged, input, output *topic
	bulkRetention                                time.Duration
}

func newWorkload(bytesPerSecond float64, short bool) *workload {
	load := &workload{
		bulk:      newTopic("bulk", 300, 0, 0),
		kept:      newTopic("kept", 200, 0.1, 2e6),
		compacted: newTopic("compacted", 4, 0.3, 8e6),
		purged:    newTopic("purged", 4, 0.005, 0.1e6),
		input:     newTopic("input", 6, 0.01, 0.2e6),
		output:    newTopic("output", 6, 0, 0),
	}
	load.output.source = load.input
	// Retention must find expired records even in a topic that is held at its limit.
	load.bulkRetention = time.Duration(min(180, 0.8*bulkLimitBytes/max(bytesPerSecond, 1))) * time.Second
	load.compacted.keys = 625_000
	load.compacted.settings = map[string]any{
		"cleanup.policy":            "compact",
		"segment.bytes":             64 << 20,
		"min.cleanable.dirty.ratio": 0.3,
		// The tailing consumer must see each record, and the final read the tombstone of each value that it saw.
		"min.compaction.lag.ms": 45_000,
		"delete.retention.ms":   300_000,
	}
	if short {
		load.bulkRetention = 75 * time.Second
		load.compacted.keys = 10_000
		load.compacted.settings["segment.bytes"] = 4 << 20
		load.compacted.settings["min.cleanable.dirty.ratio"] = 0.1
		load.compacted.settings["delete.retention.ms"] = 60_000
	}
	load.bulk.settings = map[string]any{
		"retention.ms":         load.bulkRetention.Milliseconds(),
		"segment.ms":           (load.bulkRetention / 3).Milliseconds(),
		"file.delete.delay.ms": 1000,
	}
	return load
}

func newTopic(name string, partitions int32, share, maxBytesPerSecond float64) *topic {
	t := &topic{name: name, share: share, maxBytesPerSecond: maxBytesPerSecond}
	for index := range partitions {
		seed := mix(uint64(crc32.ChecksumIEEE([]byte(name)))<<32 | uint64(index))
		t.partitions = append(t.partitions, &partition{topic: t, index: index, seed: seed})
	}
	return t
}

func (t *topic) create(admin *kadm.Client) error {
	settings := map[string]*string{}
	for name, value := range t.settings {
		settings[name] = kadm.StringPtr(fmt.Sprint(value))
	}
	_, err := admin.CreateTopic(context.Background(), int32(len(t.partitions)), -1, settings, t.name)
	return err
}

// topics returns them in the order of the final read, in which the compacted topic must come early.
func (w *workload) topics() []*topic {
	return []*topic{w.compacted, w.output, w.input, w.purged, w.bulk, w.kept}
}

func (w *workload) sum(count func(*partition) int64) (total int64) {
	for _, topic := range w.topics() {
		for _, p := range topic.partitions {
			total += count(p)
		}
	}
	return total
}

func (w *workload) verifiedRecords() int64 {
	return w.sum(func(p *partition) int64 { return p.verified.Load() })
}

// lagRecords counts the records that were sent and have not reached their tailing consumer.
func (w *workload) lagRecords() int64 {
	return w.sum(func(p *partition) int64 {
		verified := p.verified.Load()
		return p.expectedRecords() - verified
	})
}

func (p *partition) expectedRecords() int64 {
	if source := p.topic.source; source != nil {
		return source.partitions[p.index].sent.Load()
	}
	return p.sent.Load()
}

func (p *partition) String() string {
	return fmt.Sprintf("%s-%d", p.topic.name, p.index)
}
