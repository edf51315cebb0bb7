package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The garbage collector would close connections that nothing refers to.
var waveConnections []*connection

// Each client begins as an idempotent producer does, so it needs both its replica and the leader. None retries.
func wave(replicas []string, clients int) string {
	waveConnections = make([]*connection, clients)
	start := time.Now()
	var failed atomic.Int64
	var all sync.WaitGroup
	for index := range clients {
		all.Go(func() {
			c, err := dial(replicas[index%len(replicas)])
			if err != nil || initialize(c, topicName(index)) != nil {
				failed.Add(1)
			}
			waveConnections[index] = c
		})
	}
	all.Wait()
	return fmt.Sprintf("requests=%d failed=%d duration=%f", clients, failed.Load(), time.Since(start).Seconds())
}

func initialize(c *connection, topic string) error {
	if _, err := call[*kmsg.MetadataResponse](c, metadataRequest(topic)); err != nil {
		return err
	}
	response, err := call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 1})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}
