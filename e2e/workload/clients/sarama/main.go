// The workload with Sarama. It has no pipeline.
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
	input = name + "-input"
)

func main() {
	activities := map[string]func(){
		"produce":     produce,
		"consume":     func() { consume("consume", input) },
		"quiet":       func() { consume("quiet", "quiet") },
		"transaction": func() { repeat("transaction", transactUntilError) },
		"admin":       administer,
	}
	for _, activity := range strings.Split(os.Args[3], ",") {
		go activities[activity]()
	}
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
		if err := producer.SendMessages(messages(input, "0")); err != nil {
			fmt.Println("failed", err)
			return err
		}
		for partition := range partitions {
			fmt.Println("produce", partition)
		}
		return nil
	})
}

type handler struct{ activity string }

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(h.activity, message.Partition, string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}

func consume(activity, topic string) {
	config := settings()
	config.RackID = os.Getenv("WORKLOAD_RACK")
	consumer := must(sarama.NewConsumerGroup(seeds, name+"-"+activity, config))
	repeat(activity, func() error { return consumer.Consume(context.Background(), []string{topic}, handler{activity}) })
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
	offsets := map[string][]*sarama.PartitionOffsetMetadata{input: {{Partition: 0, Offset: 0}}}
	for {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		if err := producer.SendMessages(messages(name+"-output", "filler")); err != nil {
			return err
		}
		if err := producer.AddOffsetsToTxn(offsets, name+"-transaction"); err != nil {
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
		if err := client.RefreshMetadata(input); err != nil {
			return err
		}
		if _, err := admin.ListConsumerGroups(); err != nil {
			return err
		}
		if _, err := admin.DescribeConsumerGroups([]string{name + "-consume"}); err != nil {
			return err
		}
		fmt.Println("admin")
		return nil
	})
}
