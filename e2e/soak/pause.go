// A consumer that pauses repeatedly, and then has to catch up from the bucket while the producer continues.

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pauseAndCatchUp pauses for the given length in each period of twice that length, and must catch up in as much time.
// The first pause begins a little late, so that each third of a default soak has one whole catch-up.
func pauseAndCatchUp(ctx context.Context, t *topic, length time.Duration, stats *statistics) {
	client := newConsumer(t.partitions, 0)
	defer client.Close()
	next := make([]int64, len(t.partitions))
	pollUntil := func(deadline time.Time, done func() bool) bool {
		polling, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		for !done() && polling.Err() == nil {
			fetches := client.PollFetches(polling)
			if polling.Err() == nil {
				must(fetchError(fetches))
			}
			fetches.EachRecord(func(record *kgo.Record) {
				must(t.partitions[record.Partition].verify(next[record.Partition], record))
				next[record.Partition]++
			})
		}
		return done()
	}
	for start := time.Now().Add(length / 5); ; start = start.Add(2 * length) {
		pollUntil(start, func() bool { return false })
		if !pause(ctx, length) {
			return
		}
		resumed := time.Now()
		caughtUp := pollUntil(resumed.Add(length), func() bool { return isAtEnd(t, next) })
		if ctx.Err() != nil {
			return
		}
		if !caughtUp {
			must(fmt.Errorf("a consumer of %s that was paused for %v has not caught up in as much time", t.name, length))
		}
		stats.update(func(s *sample) {
			s.CatchUps++
			s.LongestCatchUpMillis = max(s.LongestCatchUpMillis, time.Since(resumed).Milliseconds())
		})
	}
}

// isAtEnd reports whether each position is within a few bursts of that of the tailing consumer.
func isAtEnd(t *topic, next []int64) bool {
	for index, p := range t.partitions {
		if next[index]+4*burstRecords < p.verified.Load() {
			return false
		}
	}
	return true
}
