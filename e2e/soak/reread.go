// The final read of everything that is retained, after merges and compaction have rewritten it.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Each read from a bucket waits for the store, so many consumers read one range each.
const (
	parallelReaders             = 64
	rangesPerCompactedPartition = 32
)

type finalRead struct {
	admin   *kadm.Client
	purger  *purger
	slots   chan struct{}
	readers sync.WaitGroup
	records atomic.Int64
}

// readRetained returns the number of records that it has verified.
func readRetained(admin *kadm.Client, load *workload, purger *purger) int64 {
	read := &finalRead{admin: admin, purger: purger, slots: make(chan struct{}, parallelReaders)}
	present := map[*partition][]bool{}
	for _, t := range load.topics() {
		starts := listOffsets(admin.ListStartOffsets, t)
		ends := listOffsets(admin.ListEndOffsets, t)
		for index, p := range t.partitions {
			start := starts[index]
			end := ends[index]
			if t.source == nil && end != p.sent.Load() {
				must(fmt.Errorf("%v ends at offset %d instead of %d", p, end, p.sent.Load()))
			}
			if t.keys == 0 {
				read.spawn(func() error { return read.readWhole(p, start, end) })
				continue
			}
			offsets := make([]bool, end)
			present[p] = offsets
			step := end/rangesPerCompactedPartition + 1
			for from := start; from < end; from += step {
				read.spawn(func() error { return read.readCompacted(p, from, min(from+step, end), offsets) })
			}
		}
	}
	read.readers.Wait()
	for p, offsets := range present {
		must(p.verifyTable(offsets))
	}
	return read.records.Load()
}

func listOffsets(list func(context.Context, ...string) (kadm.ListedOffsets, error), t *topic) []int64 {
	listed, err := list(context.Background(), t.name)
	must(errors.Join(err, listed.Error()))
	offsets := make([]int64, len(t.partitions))
	listed.Each(func(offset kadm.ListedOffset) { offsets[offset.Partition] = offset.Offset })
	return offsets
}

func (f *finalRead) spawn(read func() error) {
	f.slots <- struct{}{}
	f.readers.Go(func() {
		must(read())
		<-f.slots
	})
}

func (f *finalRead) readWhole(p *partition, start, end int64) error {
	if err := f.purger.verifyStart(p, start); err != nil {
		return err
	}
	next := start
	err := f.readRange(p, start, end, func(record *kgo.Record) error {
		next++
		return p.verify(next-1, record)
	})
	if errors.Is(err, kerr.OffsetOutOfRange) {
		// Retention may overtake the reader.
		if start := listOffsets(f.admin.ListStartOffsets, p.topic)[p.index]; start > next {
			return f.readWhole(p, start, end)
		}
	}
	if err == nil && next != p.expectedRecords() {
		return fmt.Errorf("%v ends after %d of %d records", p, next, p.expectedRecords())
	}
	return err
}

func (f *finalRead) readCompacted(p *partition, from, to int64, present []bool) error {
	return f.readRange(p, from, to, func(record *kgo.Record) error {
		present[record.Offset] = true
		return p.verify(record.Offset, record)
	})
}

func (f *finalRead) readRange(p *partition, from, to int64, verify func(*kgo.Record) error) error {
	// The last offset of the pipeline's output is a transaction marker.
	client := newConsumer([]*partition{p}, from, kgo.KeepControlRecords())
	defer client.Close()
	for from < to {
		ctx, cancel := context.WithTimeout(context.Background(), consumerPatience)
		fetches := client.PollFetches(ctx)
		cancel()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("reading %v again at offset %d: %w", p, from, err)
		}
		for record := range fetches.RecordsAll() {
			if record.Offset < from {
				return fmt.Errorf("%v goes back from offset %d to %d", p, from, record.Offset)
			}
			from = record.Offset + 1
			if record.Offset >= to || record.Attrs.IsControl() {
				continue
			}
			if err := verify(record); err != nil {
				return err
			}
			f.records.Add(1)
		}
	}
	return nil
}
