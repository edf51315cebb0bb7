// The workload with franz-go.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 3

var (
	seeds      = strings.Split(os.Args[1], ",")
	name       = os.Args[2]
	activities = strings.Split(os.Args[3], ",")
	input      = name + "-input"
	output     = name + "-output"
	ctx        = context.Background()
	isStopping atomic.Bool
)

func main() {
	starters := map[string]func(){
		"produce":     produce,
		"consume":     func() { consume("consume", input) },
		"quiet":       func() { consume("quiet", "quiet") },
		"transaction": func() { repeat("transaction", time.Second, transactUntilError) },
		"pipeline":    copyInput,
		"admin":       administer,
	}
	for _, activity := range activities {
		go starters[activity]()
	}
	_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
	isStopping.Store(true)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// repeat calls the action until the process ends, whether or not it fails.
func repeat(title string, pause time.Duration, action func() error) {
	for {
		if err := action(); err != nil {
			log.Println(title, err)
		}
		time.Sleep(pause)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func settings(further ...kgo.Opt) []kgo.Opt {
	if os.Getenv("WORKLOAD_OUTAGES") != "" {
		further = append(further, kgo.Dialer(dialPatiently))
	}
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)
	return append(further, kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithLogger(logger))
}

// If connections are refused while it looks for the coordinator, franz-go gives up on a commit, with any broker. The
// outcome is then unknown and the application needs a new session, but the pipeline's session must continue.
func dialPatiently(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	for {
		connection, err := dialer.DialContext(ctx, network, address)
		if err == nil || ctx.Err() != nil {
			return connection, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func connect(further ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(settings(further...)...))
}

func records(topic, value string) (all []*kgo.Record) {
	for partition := range int32(partitions) {
		all = append(all, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	return all
}

func produce() {
	client := connect()
	pause := must(time.ParseDuration(os.Args[6] + "ms"))
	for number := 0; !isStopping.Load(); number++ {
		for _, record := range records(input, strconv.Itoa(number)) {
			client.Produce(ctx, record, func(sent *kgo.Record, err error) {
				if err == nil {
					fmt.Println("produce", sent.Partition, number)
				} else {
					fmt.Println("failed", err)
				}
			})
		}
		if slices.Contains(activities, "pipeline") {
			time.Sleep(rand.N(2 * pause))
		} else {
			time.Sleep(pause)
		}
	}
	// Only the end of the context makes this fail.
	_ = client.Flush(ctx)
	fmt.Println("flushed")
}

func consume(activity, topic string) {
	client := connect(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(name+"-"+activity), kgo.Rack(os.Getenv("WORKLOAD_RACK")))
	repeat(activity, 10*time.Millisecond, func() error {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(activity, record.Partition, string(record.Value)) })
		return fetches.Err()
	})
}

// franz-go commits offsets in a transaction only for records that a member has polled, so these have none.
func transactUntilError() error {
	client := connect(kgo.TransactionalID(name))
	defer client.Close()
	for {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, records(output, "filler")...).FirstErr(); err != nil {
			return err
		}
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		fmt.Println("transaction")
		time.Sleep(time.Second)
	}
}

// copyInput is the only worker of the pipeline. The session rewinds by itself, and a fatal error ends the program.
func copyInput() {
	options := settings(kgo.TransactionalID(name+"-pipeline-0"), kgo.ConsumerGroup(name+"-pipeline"), kgo.ConsumeTopics(input))
	session := must(kgo.NewGroupTransactSession(options...))
	for count := 0; ; count++ {
		if batch := session.PollFetches(ctx).Records(); len(batch) > 0 {
			copyBatch(session, batch, count)
		}
	}
}

func copyBatch(session *kgo.GroupTransactSession, batch []*kgo.Record, count int) {
	if err := session.Begin(); err != nil {
		log.Fatal(err)
	}
	var copies []*kgo.Record
	for _, record := range batch {
		copies = append(copies, &kgo.Record{Topic: output, Partition: record.Partition, Value: fmt.Appendf(nil, "%s %d", record.Value, count)})
	}
	failure := session.ProduceSync(ctx, copies...).FirstErr()
	if failure == nil {
		for _, record := range copies {
			fmt.Println("acked", record.Partition, string(record.Value))
		}
	}
	time.Sleep(time.Duration(count%3) * 10 * time.Millisecond)
	if !must(session.End(ctx, failure == nil)) {
		fmt.Println("refused", failure)
		return
	}
	for _, record := range batch {
		fmt.Println("pipeline", record.Partition)
	}
}

func administer() {
	admin := kadm.NewClient(connect())
	repeat("admin", time.Second, func() error {
		if _, err := admin.ListTopics(ctx, input); err != nil {
			return err
		}
		if _, err := admin.ListGroups(ctx); err != nil {
			return err
		}
		if _, err := admin.DescribeGroups(ctx, name+"-consume"); err != nil {
			return err
		}
		fmt.Println("admin")
		return nil
	})
}
