// Deletions: the purger calls DeleteRecords, and watches that retention deletes expired records and no others.

package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	watchInterval   = 10 * time.Second
	watchesPerPurge = 3
)

// checkpoint has, for each partition of the bulk topic, an offset from which all records are younger than `at`.
type checkpoint struct {
	at      time.Time
	offsets []int64
}

type purger struct {
	admin *kadm.Client
	load  *workload
	stats *statistics
	// A request that fails may still have deleted records, so these two can differ.
	requested, deleted map[*partition]int64
	checkpoints        []checkpoint
}

func newPurger(admin *kadm.Client, load *workload, stats *statistics) *purger {
	return &purger{
		admin: admin, load: load, stats: stats, requested: map[*partition]int64{}, deleted: map[*partition]int64{},
	}
}

func (pu *purger) run(ctx context.Context) {
	wasExpiring := false
	for count := 1; pause(ctx, watchInterval); count++ {
		pu.addCheckpoint()
		expiring, err := pu.watchRetention(ctx)
		// One retention check of the broker can span two looks.
		wasExpiring = expiring && !wasExpiring
		if wasExpiring {
			pu.stats.update(func(s *sample) { s.Retentions++ })
		}
		if count%watchesPerPurge == 0 {
			err = errors.Join(err, pu.purge(ctx))
		}
		if err != nil && ctx.Err() == nil {
			log.Print("the purger will try again: ", err)
			pu.stats.update(func(s *sample) { s.PurgerErrors++ })
		}
	}
}

func (pu *purger) addCheckpoint() {
	point := checkpoint{at: time.Now()}
	for _, p := range pu.load.bulk.partitions {
		point.offsets = append(point.offsets, p.sent.Load())
	}
	pu.checkpoints = append(pu.checkpoints, point)
}

// watchRetention reports whether retention has deleted records since the last call.
func (pu *purger) watchRetention(ctx context.Context) (expiring bool, err error) {
	starts, err := pu.admin.ListStartOffsets(ctx, pu.load.bulk.name)
	if err = errors.Join(err, starts.Error()); err != nil {
		return false, err
	}
	starts.Each(func(start kadm.ListedOffset) {
		p := pu.load.bulk.partitions[start.Partition]
		must(pu.verifyStart(p, start.Offset))
		expiring = expiring || start.Offset > max(pu.deleted[p], pu.requested[p])
		pu.deleted[p] = start.Offset
	})
	return expiring, nil
}

func (pu *purger) verifyStart(p *partition, start int64) error {
	return p.verifyStart(start, pu.deleted[p], max(pu.requested[p], pu.expiredRecords(p)))
}

// expiredRecords is an upper bound, exact to one watchInterval.
func (pu *purger) expiredRecords(p *partition) int64 {
	if p.topic != pu.load.bulk {
		return 0
	}
	for _, point := range pu.checkpoints {
		if time.Since(point.at) < pu.load.bulkRetention {
			return point.offsets[p.index]
		}
	}
	return p.sent.Load()
}

func (pu *purger) purge(ctx context.Context) error {
	if err := pu.trim(ctx, pu.load.purged, 0); err != nil {
		return err
	}
	pu.stats.update(func(s *sample) { s.Purges++ })
	return pu.trim(ctx, pu.load.bulk, bulkLimitBytes)
}

// trim deletes the verified records of a topic, except for the newest keepBytes.
func (pu *purger) trim(ctx context.Context, t *topic, keepBytes int64) error {
	var offsets kadm.Offsets
	for _, p := range t.partitions {
		if start := p.verified.Load() - keepBytes/recordBytes/int64(len(t.partitions)); start > pu.deleted[p] {
			pu.requested[p] = start
			offsets.AddOffset(t.name, p.index, start, -1)
		}
	}
	responses, err := pu.admin.DeleteRecords(ctx, offsets)
	if err = errors.Join(err, responses.Error()); err != nil {
		return err
	}
	offsets.Each(func(offset kadm.Offset) { pu.deleted[t.partitions[offset.Partition]] = offset.At })
	return nil
}
