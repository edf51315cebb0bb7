// Sends a transaction through the module. The argument is the image.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	begun := time.Now()
	container, err := kafka.Run(ctx, os.Args[1])
	check(err)
	defer func() { check(container.Terminate(ctx)) }()
	brokers, err := container.Brokers(ctx)
	check(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.TransactionalID("check"), kgo.AllowAutoTopicCreation(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	check(err)
	defer client.Close()

	check(client.BeginTransaction())
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("book")}).FirstErr())
	check(client.EndTransaction(ctx, kgo.TryCommit))
	fmt.Printf("Go: committed after %d ms\n", time.Since(begun).Milliseconds())

	client.AddConsumeTopics("orders")
	fetches := client.PollRecords(ctx, 1)
	check(fetches.Err())
	if value := string(fetches.Records()[0].Value); value != "book" {
		panic(value)
	}
}
