package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	streamTopic = "stream"
	zones       = 3
	// One record fills a batch of the Java client's default size.
	recordBytes = 16_000
)

// A meter sums up what all clients of a stream do.
type meter struct {
	sync.Mutex
	totals
}

type totals struct {
	start                       time.Time
	batches, bytes, crossed     int
	acknowledgements, latencies []time.Duration
}

func (m *meter) add(change func()) {
	m.Lock()
	defer m.Unlock()
	change()
}

func (m *meter) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.ProduceBatchMetrics) {
	m.add(func() {
		m.batches++
		m.bytes += batch.CompressedBytes
	})
}

// report describes the time since the last report.
func (m *meter) report() string {
	var past totals
	m.add(func() { past, m.totals = m.totals, totals{start: time.Now()} })
	return fmt.Sprintf("requests=%d bytes=%d seconds=%f consumed=%d client_crossed=%d p50=%d ack_p50=%d", past.batches, past.bytes,
		time.Since(past.start).Seconds(), len(past.latencies)*recordBytes, past.crossed, median(past.latencies), median(past.acknowledgements))
}

func median(values []time.Duration) int64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2].Microseconds()
}

// A crossing is a connection to a node in another zone.
type crossing struct {
	net.Conn
	meter *meter
}

func (c crossing) Read(bytes []byte) (int, error)  { return c.count(c.Conn.Read(bytes)) }
func (c crossing) Write(bytes []byte) (int, error) { return c.count(c.Conn.Write(bytes)) }

func (c crossing) count(bytes int, err error) (int, error) {
	c.meter.add(func() { c.meter.crossed += bytes })
	return bytes, err
}

// stream starts a producer and a member of one group in each zone. The nodes take the zones in turn, if they have any.
func stream(nodes []string, bytesPerSecond, maxBatchBytes int, m *meter) {
	for zone := range zones {
		dial := func(_ context.Context, network, address string) (net.Conn, error) {
			socket, err := net.DialTimeout(network, address, connectTimeout)
			if err != nil || slices.Index(nodes, address)%zones == zone {
				return socket, err
			}
			return crossing{socket, m}, nil
		}
		producer, err := kgo.NewClient(kgo.SeedBrokers(nodes...), kgo.Dialer(dial), kgo.ClientID(fmt.Sprint("zone=", zone)), kgo.WithHooks(m),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(int32(maxBatchBytes)))
		check(err)
		consumer, err := kgo.NewClient(kgo.SeedBrokers(nodes...), kgo.Dialer(dial), kgo.Rack(fmt.Sprint(zone)),
			kgo.ConsumerGroup(streamTopic), kgo.ConsumeTopics(streamTopic))
		check(err)
		go send(producer, time.Second*recordBytes*zones/time.Duration(bytesPerSecond), m)
		go receive(consumer, m)
	}
}

func send(producer *kgo.Client, interval time.Duration, m *meter) {
	for range time.Tick(interval) {
		sent := time.Now()
		value := make([]byte, recordBytes)
		binary.BigEndian.PutUint64(value, uint64(sent.UnixNano()))
		producer.Produce(context.Background(), &kgo.Record{Topic: streamTopic, Value: value}, func(_ *kgo.Record, err error) {
			check(err)
			m.add(func() { m.acknowledgements = append(m.acknowledgements, time.Since(sent)) })
		})
	}
}

func receive(consumer *kgo.Client, m *meter) {
	for {
		fetches := consumer.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			sent := time.Unix(0, int64(binary.BigEndian.Uint64(record.Value)))
			m.add(func() { m.latencies = append(m.latencies, time.Since(sent)) })
		})
	}
}
