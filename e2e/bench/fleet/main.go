// Command fleet is a part of the clients of `cargo xtask bench fleet`. It is run as `fleet BOOTSTRAP`, and responds to
// each line of its input with one line:
//
//	join FIRST GROUPS REAL   starts groups of four consumers; the first REAL groups use franz-go
//	mark                     forgets the rebalances so far
//	produce                  writes one record to every partition
//	status                   counts the members that hold a partition or have committed a record, and the rebalanced groups
//	wave CLIENTS             connects producers all at once, and keeps their connections open
//	stream RATE BATCH        starts to write and read RATE bytes per second, in batches of up to BATCH bytes
//	report                   describes that stream since the last report
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topics = 100
	// Each topic has as many partitions.
	groupSize = 4
)

type member struct {
	group        *group
	isHolding    atomic.Bool
	hasCommitted atomic.Bool
}

type group struct {
	name, topic   string
	members       [groupSize]member
	hasRebalanced atomic.Bool
}

func topicName(number int) string { return fmt.Sprintf("fleet-%d", number%topics) }

func main() {
	bootstrap := strings.Split(os.Args[1], ",")
	var groups []*group
	var streamed meter
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var command string
		var numbers [3]int
		// Most commands have fewer numbers.
		_, _ = fmt.Sscan(input.Text(), &command, &numbers[0], &numbers[1], &numbers[2])
		result := ""
		switch command {
		case "join":
			for index := range numbers[1] {
				groups = append(groups, startGroup(bootstrap, numbers[0]+index, index < numbers[2]))
			}
		case "mark":
			for _, group := range groups {
				group.hasRebalanced.Store(false)
			}
		case "produce":
			produce(bootstrap)
		case "status":
			result = status(groups)
		case "wave":
			result = wave(bootstrap, numbers[0])
		case "stream":
			stream(bootstrap, numbers[0], numbers[1], &streamed)
		case "report":
			result = streamed.report()
		default:
			check(fmt.Errorf("unknown command %q", command))
		}
		fmt.Println("done", result)
	}
}

func check(err error) {
	if err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
}

func startGroup(bootstrap []string, number int, isReal bool) *group {
	started := &group{name: fmt.Sprintf("group-%d", number), topic: topicName(number)}
	for index := range started.members {
		member := &started.members[index]
		member.group = started
		if isReal {
			go consume(bootstrap, member)
		} else {
			go imitate(bootstrap, member)
		}
	}
	return started
}

func consume(bootstrap []string, member *member) {
	topic := member.group.topic
	var held atomic.Int64
	count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			member.isHolding.Store(held.Add(int64(sign*len(partitions[topic]))) == 1)
			member.group.hasRebalanced.Store(true)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumerGroup(member.group.name), kgo.ConsumeTopics(topic),
		kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)))
	check(err)
	go func() {
		for {
			client.PollFetches(context.Background())
		}
	}()
	for range time.Tick(time.Second) {
		for _, committed := range client.CommittedOffsets()[topic] {
			member.hasCommitted.Store(committed.Offset > 0)
		}
	}
}

func produce(bootstrap []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(err)
	defer client.Close()
	var records []*kgo.Record
	for number := range topics * groupSize {
		records = append(records, &kgo.Record{Topic: topicName(number), Partition: int32(number / topics), Value: []byte("value")})
	}
	check(client.ProduceSync(context.Background(), records...).FirstErr())
}

func status(groups []*group) string {
	var holding, committed, rebalanced int
	add := func(count *int, flag *atomic.Bool) {
		if flag.Load() {
			*count++
		}
	}
	for _, group := range groups {
		add(&rebalanced, &group.hasRebalanced)
		for index := range group.members {
			add(&holding, &group.members[index].isHolding)
			add(&committed, &group.members[index].hasCommitted)
		}
	}
	return fmt.Sprintf("requests=%d holding=%d committed=%d rebalanced=%d", len(groups)*groupSize, holding, committed, rebalanced)
}
