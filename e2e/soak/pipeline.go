// The exactly-once pipeline: it consumes, transforms and produces in transactions, and aborts some of them.

package main

import (
	"context"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const transactionsPerAbort = 7

// runPipeline starts a new client after each error, as the supervisor of an application would.
func runPipeline(ctx context.Context, load *workload, stats *statistics) {
	for pause(ctx, 200*time.Millisecond) {
		if err := runSession(ctx, load, stats); err != nil && ctx.Err() == nil {
			log.Print("the pipeline restarts: ", err)
			stats.update(func(s *sample) { s.PipelineErrors++ })
		}
	}
}

func runSession(ctx context.Context, load *workload, stats *statistics) error {
	session, err := kgo.NewGroupTransactSession(clientOptions(
		kgo.TransactionalID("pipeline"),
		kgo.ConsumerGroup("pipeline"),
		kgo.InstanceID("pipeline"),
		kgo.ConsumeTopics(load.input.name),
	)...)
	must(err)
	defer session.Close()
	// This ends the transaction of the previous client, whose offsets would otherwise stay pending.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for count := 1; pause(ctx, 200*time.Millisecond); count++ {
		fetches := session.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		var results []*kgo.Record
		fetches.EachRecord(func(input *kgo.Record) {
			results = append(results, &kgo.Record{
				Topic: load.output.name, Partition: input.Partition, Key: input.Key, Value: transform(input.Value),
			})
		})
		if len(results) == 0 {
			continue
		}
		begun := time.Now()
		committed, err := transact(session, results, count%transactionsPerAbort != 0)
		if err != nil {
			return err
		}
		stats.addTransaction(len(results), committed, time.Since(begun))
	}
	return nil
}

func transact(session *kgo.GroupTransactSession, records []*kgo.Record, commit bool) (bool, error) {
	if err := session.Begin(); err != nil {
		return false, err
	}
	if err := session.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
		return false, err
	}
	return session.End(context.Background(), kgo.TransactionEndTry(commit))
}
