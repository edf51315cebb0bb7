// The tailing consumers, which verify every record soon after it is written.

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitionsPerConsumer = 50
	// How long a consumer may wait for records that exist.
	consumerPatience = 2 * time.Minute
)

// newConsumer reads partitions of one topic from an offset. It never skips to another offset.
func newConsumer(partitions []*partition, offset int64, further ...kgo.Opt) *kgo.Client {
	offsets := map[int32]kgo.Offset{}
	for _, p := range partitions {
		offsets[p.index] = kgo.NewOffset().At(offset)
	}
	assignment := map[string]map[int32]kgo.Offset{partitions[0].topic.name: offsets}
	return newClient(append(further, kgo.ConsumePartitions(assignment), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
}

func tail(ctx context.Context, t *topic) {
	var consumers sync.WaitGroup
	for partitions := range slices.Chunk(t.partitions, partitionsPerConsumer) {
		consumers.Go(func() {
			client := newConsumer(partitions, 0)
			defer client.Close()
			// The pause collects records for fewer, larger fetches.
			for pause(ctx, 20*time.Millisecond) {
				fetches := client.PollFetches(ctx)
				must(fetchError(fetches))
				fetches.EachRecord(func(record *kgo.Record) {
					p := t.partitions[record.Partition]
					must(p.verify(p.verified.Load(), record))
					p.verified.Add(1)
				})
			}
		})
	}
	consumers.Wait()
}

// fetchError returns an error that shows lost or refused records, and logs those of a broker that is restarting.
func fetchError(fetches kgo.Fetches) error {
	for _, failure := range fetches.Errors() {
		err := fmt.Errorf("fetching %s-%d: %w", failure.Topic, failure.Partition, failure.Err)
		var loss *kgo.ErrDataLoss
		var refusal *kerr.Error
		if errors.As(err, &loss) || errors.As(err, &refusal) && !refusal.Retriable {
			return err
		}
		if !errors.Is(err, context.Canceled) {
			log.Print(err)
		}
	}
	return nil
}

func awaitConsumers(load *workload) {
	deadline := time.Now().Add(consumerPatience)
	for load.lagRecords() > 0 {
		if time.Now().After(deadline) {
			must(fmt.Errorf("the tailing consumers lack %d records after %v", load.lagRecords(), consumerPatience))
		}
		time.Sleep(50 * time.Millisecond)
	}
}
