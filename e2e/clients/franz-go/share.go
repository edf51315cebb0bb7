package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const shareRecords = 40

func shareConsume(w *world) (string, error) {
	topic, err := w.topic("", 1)
	if err != nil {
		return "", err
	}
	feed, err := w.client()
	if err != nil {
		return "", err
	}
	defer feed.Close()
	var records []*kgo.Record
	for i := range shareRecords {
		records = append(records, text(topic, 0, fmt.Sprint(i)))
	}
	counts := map[int64][]int32{}
	err = errors.Join(w.configureShareGroup(feed), w.send(feed, records...), w.share(topic, shareRecords/4*7, counts),
		w.send(feed, text(topic, 0, "end")), w.share(topic, 1, counts))
	for i := range int64(shareRecords + 1) {
		if want := [][]int32{{1}, {1, 2}, {1}, {1, 2, 3}}[i%4]; err == nil && !slices.Equal(counts[i], want) {
			err = fmt.Errorf("record %d has the delivery counts %v, not %v", i, counts[i], want)
		}
	}
	return "", err
}

func (w *world) configureShareGroup(cl *kgo.Client) error {
	request := kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: w.run + "-g",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")},
			{Name: "share.delivery.count.limit", Value: kmsg.StringPtr("3")},
		},
	}}}
	response, err := request.RequestWith(w.ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// Lets two members poll in turn until they have had this many deliveries, and notes the delivery counts by offset.
func (w *world) share(topic string, deliveries int, counts map[int64][]int32) error {
	var members []*kgo.Client
	for _, mode := range [][]kgo.Opt{nil, {kgo.ShareMaxRecordsStrict()}} {
		cl, err := w.client(append(mode, kgo.ShareGroup(w.run+"-g"), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(7), kgo.FetchMaxWait(50*time.Millisecond))...)
		if err != nil {
			return err
		}
		defer cl.Close()
		members = append(members, cl)
	}
	return w.until("all deliveries", func() (bool, error) {
		slices.Reverse(members)
		ctx, cancel := context.WithTimeout(w.ctx, 50*time.Millisecond)
		defer cancel()
		members[0].PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			deliveries--
			counts[r.Offset] = append(counts[r.Offset], r.DeliveryCount())
			switch {
			case r.Offset%4 == 3 || r.Offset%4 == 1 && r.DeliveryCount() == 1:
				r.Ack(kgo.AckRelease)
			case r.Offset%4 == 2:
				r.Ack(kgo.AckReject)
			default:
				r.Ack(kgo.AckAccept)
			}
		})
		return deliveries <= 0, members[0].FlushAcks(w.ctx)
	})
}
