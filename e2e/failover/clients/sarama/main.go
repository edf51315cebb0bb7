// The activities of the failover matrix with Sarama.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

const partitions = 3

var (
	seeds = strings.Split(os.Args[1], ",")
	name  = os.Args[2]
)

func main() {
	go produce()
	go consume(name, name)
	go consume("quiet", name+"-quiet")
	go repeat("transaction", transactUntilError)
	go administer()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// repeat calls the action until the process ends, whether or not it fails.
func repeat(title string, action func() error) {
	for {
		if err := action(); err != nil {
			log.Println(title, err)
		}
		time.Sleep(time.Second)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func settings() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func messages(topic, value string) (all []*sarama.ProducerMessage) {
	for partition := range int32(partitions) {
		all = append(all, &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)})
	}
	return all
}

func produce() {
	producer := must(sarama.NewSyncProducer(seeds, settings()))
	repeat("produce", func() error {
		if err := producer.SendMessages(messages(name, "busy")); err != nil {
			return err
		}
		for partition := range partitions {
			fmt.Println("produce", partition)
		}
		return nil
	})
}

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value), message.Partition)
		session.MarkMessage(message, "")
	}
	return nil
}

func consume(topic, group string) {
	consumer := must(sarama.NewConsumerGroup(seeds, group, settings()))
	repeat(group, func() error { return consumer.Consume(context.Background(), []string{topic}, handler{}) })
}

func transactUntilError() error {
	config := settings()
	// Sarama refuses a transactional id without these.
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
	config.Producer.Transaction.ID = name
	producer, err := sarama.NewSyncProducer(seeds, config)
	if err != nil {
		return err
	}
	defer func() { go producer.Close() }()
	offsets := map[string][]*sarama.PartitionOffsetMetadata{name: {{Partition: 0, Offset: 0}}}
	for {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		if err := producer.SendMessages(messages("output", "value")); err != nil {
			return err
		}
		if err := producer.AddOffsetsToTxn(offsets, name+"-offsets"); err != nil {
			return err
		}
		if err := producer.CommitTxn(); err != nil {
			return err
		}
		fmt.Println("transaction")
		time.Sleep(time.Second)
	}
}

func administer() {
	client := must(sarama.NewClient(seeds, settings()))
	admin := must(sarama.NewClusterAdminFromClient(client))
	repeat("admin", func() error {
		if err := client.RefreshMetadata(name); err != nil {
			return err
		}
		if _, err := admin.ListConsumerGroups(); err != nil {
			return err
		}
		if _, err := admin.DescribeConsumerGroups([]string{name}); err != nil {
			return err
		}
		fmt.Println("admin")
		return nil
	})
}
