// The samples that the program prints for the harness.

package main

import (
	"context"
	"encoding/json"
	"math/bits"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const sampleInterval = 10 * time.Second

// Latencies cover the time since the previous sample. The counters cover the whole run.
type sample struct {
	Seconds float64 `json:"seconds"`
	// The number of acknowledgements by their latency in microseconds, which is rounded up by less than 1 %.
	Latencies                map[int64]int64 `json:"latencies"`
	ProducedBytes            int64           `json:"produced_bytes"`
	LagBytes                 int64           `json:"lag_bytes"`
	Commits                  int64           `json:"commits"`
	Aborts                   int64           `json:"aborts"`
	LongestTransactionMillis int64           `json:"longest_transaction_millis"`
	PipelineErrors           int64           `json:"pipeline_errors"`
	Purges                   int64           `json:"purges"`
	PurgerErrors             int64           `json:"purger_errors"`
	Retentions               int64           `json:"retentions"`
	CatchUps                 int64           `json:"catch_ups"`
	LongestCatchUpMillis     int64           `json:"longest_catch_up_millis"`
}

type statistics struct {
	lock    sync.Mutex
	current sample
}

func newStatistics() *statistics {
	return &statistics{current: sample{Latencies: map[int64]int64{}}}
}

func (st *statistics) update(change func(*sample)) {
	st.lock.Lock()
	defer st.lock.Unlock()
	change(&st.current)
}

func (st *statistics) addAcknowledgement(record *kgo.Record, latency time.Duration) {
	micros := latency.Microseconds()
	insignificantBits := max(bits.Len64(uint64(micros))-8, 0)
	st.update(func(s *sample) {
		s.Latencies[micros|(1<<insignificantBits-1)]++
		s.ProducedBytes += int64(len(record.Key) + len(record.Value))
	})
}

func (st *statistics) addTransaction(records int, committed bool, duration time.Duration) {
	st.update(func(s *sample) {
		s.ProducedBytes += int64(records) * recordBytes
		s.LongestTransactionMillis = max(s.LongestTransactionMillis, duration.Milliseconds())
		if committed {
			s.Commits++
		} else {
			s.Aborts++
		}
	})
}

func (st *statistics) printSamples(ctx context.Context, load *workload, begun time.Time) {
	for pause(ctx, sampleInterval-time.Since(begun)%sampleInterval) {
		st.printSample(load, begun)
	}
}

func (st *statistics) printSample(load *workload, begun time.Time) {
	var taken sample
	st.update(func(s *sample) {
		taken = *s
		s.Latencies = map[int64]int64{}
	})
	taken.Seconds = time.Since(begun).Seconds()
	taken.LagBytes = load.lagRecords() * recordBytes
	printJSON(taken)
}

func printJSON(value any) {
	must(json.NewEncoder(os.Stdout).Encode(value))
}
