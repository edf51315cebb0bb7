// The activities of the failover matrix with franz-go.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 3

var (
	seeds = strings.Split(os.Args[1], ",")
	name  = os.Args[2]
	ctx   = context.Background()
)

func main() {
	go produce()
	go consume(name, name)
	go consume("quiet", name+"-quiet")
	go repeat("transaction", time.Second, transactUntilError)
	go administer()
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

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func records(topic, value string) (all []*kgo.Record) {
	for partition := range int32(partitions) {
		all = append(all, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	return all
}

func produce() {
	client := connect()
	repeat("produce", time.Second, func() error {
		for _, record := range records(name, "busy") {
			client.Produce(ctx, record, func(sent *kgo.Record, err error) {
				if err == nil {
					fmt.Println("produce", sent.Partition)
				}
			})
		}
		return nil
	})
}

func consume(topic, group string) {
	client := connect(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group))
	repeat(group, 10*time.Millisecond, func() error {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(string(record.Value), record.Partition) })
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
		if err := client.ProduceSync(ctx, records("output", "value")...).FirstErr(); err != nil {
			return err
		}
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		fmt.Println("transaction")
		time.Sleep(time.Second)
	}
}

func administer() {
	admin := kadm.NewClient(connect())
	repeat("admin", time.Second, func() error {
		if _, err := admin.ListTopics(ctx, name); err != nil {
			return err
		}
		if _, err := admin.ListGroups(ctx); err != nil {
			return err
		}
		if _, err := admin.DescribeGroups(ctx, name); err != nil {
			return err
		}
		fmt.Println("admin")
		return nil
	})
}
