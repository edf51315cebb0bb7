// Copies the input with one GroupTransactSession. e2e/early-acks/README.md describes the programs.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	name := os.Args[2]
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.TransactionalID(name),
		kgo.ConsumerGroup(name),
		kgo.ConsumeTopics("input"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(dialPatiently),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
	)
	if err != nil {
		log.Fatal(err)
	}
	for attempt := 0; ; attempt++ {
		if batch := session.PollFetches(context.Background()).Records(); len(batch) > 0 {
			transact(session, name, batch, attempt)
		}
	}
}

// If connections are refused while it looks for the coordinator, franz-go gives up on a commit, with any broker. The
// outcome is then unknown and the application needs a new session, but this check is about a session that continues.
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

func transact(session *kgo.GroupTransactSession, topic string, batch []*kgo.Record, attempt int) {
	if err := session.Begin(); err != nil {
		log.Fatal(err)
	}
	var copies []*kgo.Record
	for _, record := range batch {
		value := fmt.Appendf(nil, "%d %d %s %d", record.Partition, record.Offset, record.Value, attempt)
		copies = append(copies, &kgo.Record{Topic: topic, Partition: record.Partition, Value: value})
	}
	failure := session.ProduceSync(context.Background(), copies...).FirstErr()
	if failure == nil {
		for _, record := range copies {
			fmt.Printf("acked %s\n", record.Value)
		}
	}
	time.Sleep(time.Duration(attempt%3) * 10 * time.Millisecond)
	committed, err := session.End(context.Background(), failure == nil)
	switch {
	case err != nil:
		log.Fatal(err)
	case committed:
		fmt.Println("committed")
	default:
		fmt.Println("refused", failure)
	}
}
