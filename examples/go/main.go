// Billing reads orders and writes one receipt for each, exactly once.
//
//	go run . BOOTSTRAP_SERVERS INSTANCE_NAME
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const maxBatch = 100

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: billing BOOTSTRAP_SERVERS INSTANCE_NAME")
	}
	if err := run(context.Background(), strings.Split(os.Args[1], ","), os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, seeds []string, instance string) error {
	// The session commits offsets only in transactions. It aborts after a rebalance, and rewinds after every abort.
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(seeds...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(10*time.Second),
		// The id is unique to this instance and survives its restarts, so a restart aborts what a crash left open.
		kgo.TransactionalID("billing-"+instance),
	)
	if err != nil {
		return err
	}
	defer session.Close()

	for {
		fetches := session.PollRecords(ctx, maxBatch)
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("cannot read %s-%d: %v", topic, partition, err)
		})
		if fetches.NumRecords() == 0 {
			continue
		}
		// The session cannot recover from these errors, such as being fenced.
		// Exit, and let the supervisor decide whether to restart.
		if err := commit(ctx, session, fetches.Records()); err != nil {
			return err
		}
	}
}

func commit(ctx context.Context, session *kgo.GroupTransactSession, orders []*kgo.Record) error {
	if err := session.Begin(); err != nil {
		return fmt.Errorf("cannot begin a transaction: %w", err)
	}
	var receipts []*kgo.Record
	for _, order := range orders {
		value := append([]byte("receipt for "), order.Value...)
		receipts = append(receipts, &kgo.Record{Topic: "receipts", Key: order.Key, Value: value})
	}
	// End would commit the offsets even if a receipt was not written.
	outcome := kgo.TryCommit
	if err := session.ProduceSync(ctx, receipts...).FirstErr(); err != nil {
		log.Printf("aborting the transaction: %v", err)
		outcome = kgo.TryAbort
	}
	if _, err := session.End(ctx, outcome); err != nil {
		return fmt.Errorf("cannot end the transaction: %w", err)
	}
	return nil
}
