// The clients of `cargo xtask soak`. The program produces until its stdin is closed, and then reads again what is
// retained. It prints samples as JSON lines, and exits with status 1 at the first wrong record.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Without a rate, this limits the bytes that are produced and not yet consumed.
const windowBytes = 16 << 20

var (
	brokers     = flag.String("brokers", "", "bootstrap addresses, separated by commas")
	rate        = flag.Float64("rate", 0, "bytes per second; 0 produces as fast as the consumers follow")
	short       = flag.Bool("short", false, "size the topics for a run of a few minutes")
	pauseLength = flag.Duration("pause", 0, "a further consumer pauses repeatedly for this long")
)

func main() {
	flag.Parse()
	if *brokers == "" {
		log.Fatal("give -brokers")
	}
	// The clients share their cores with the broker, so they trade memory for fewer collections.
	debug.SetGCPercent(400)
	soak(newWorkload(*rate, *short))
}

func soak(load *workload) {
	admin := kadm.NewClient(newClient())
	for _, topic := range load.topics() {
		must(topic.create(admin))
	}
	stats := newStatistics()
	producer := newProducer(load, stats)
	go producer.failOnStall()
	producer.warmUp()

	consuming, stopConsuming := context.WithCancel(context.Background())
	var background sync.WaitGroup
	for _, topic := range load.topics() {
		background.Go(func() { tail(consuming, topic) })
	}
	background.Go(func() { runPipeline(consuming, load, stats) })
	awaitConsumers(load)
	purger := newPurger(admin, load, stats)
	background.Go(func() { purger.run(consuming) })

	producing, stopProducing := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stopProducing()
	}()
	begun := time.Now()
	if *pauseLength > 0 {
		background.Go(func() { pauseAndCatchUp(producing, load.kept, *pauseLength, stats) })
	}
	background.Go(func() { stats.printSamples(producing, load, begun) })
	producer.run(producing, *rate, begun)
	stats.printSample(load, begun)
	awaitConsumers(load)
	stopConsuming()
	background.Wait()

	begun = time.Now()
	reread := readRetained(admin, load, purger)
	printJSON(map[string]any{
		"tailed_records": load.verifiedRecords(),
		"reread_records": reread,
		"reread_seconds": time.Since(begun).Seconds(),
	})
}

func clientOptions(further ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(*brokers, ",")...),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, func() string {
			return time.Now().Format("15:04:05.000 ")
		})),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, further...)
}

func newClient(further ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(clientOptions(further...)...)
	must(err)
	return client
}

// pause sleeps, and reports whether the context is still alive.
func pause(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(duration):
		return true
	}
}

func must(err error) {
	if err != nil {
		log.Fatal("FAILED: ", err)
	}
}
