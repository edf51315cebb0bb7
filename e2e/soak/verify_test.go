package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// expect requires an error with these words, or no error if there are none.
func expect(t *testing.T, err error, words string) {
	t.Helper()
	if (err == nil) != (words == "") || err != nil && !strings.Contains(err.Error(), words) {
		t.Errorf("expected %q, got %v", words, err)
	}
}

func stored(p *partition, number, offset int64) *kgo.Record {
	return &kgo.Record{Key: p.key(number), Value: slices.Clone(p.value(number)), Offset: offset}
}

func TestOnlyTheNextRecordPasses(t *testing.T) {
	bulk := newWorkload(0, true).bulk
	p := bulk.partitions[0]
	p.sent.Store(10)
	expect(t, p.verify(5, stored(p, 5, 5)), "")
	expect(t, p.verify(5, stored(p, 6, 6)), "continues at offset 6")
	expect(t, p.verify(5, stored(p, 4, 5)), "has key")
	expect(t, p.verify(10, stored(p, 10, 10)), "never sent")
	expect(t, p.verify(5, stored(bulk.partitions[1], 5, 5)), "wrong value")
	damaged := stored(p, 5, 5)
	damaged.Value[valueBytes-1] ^= 1
	expect(t, p.verify(5, damaged), "wrong value")
}

func TestThePipelineMaySkipOffsetsButNoRecords(t *testing.T) {
	load := newWorkload(0, true)
	load.input.partitions[0].sent.Store(10)
	p := load.output.partitions[0]
	expect(t, p.verify(5, stored(p, 5, 20)), "")
	expect(t, p.verify(5, stored(p, 4, 20)), "has key")
	expect(t, p.verify(5, stored(p, 6, 20)), "has key")
	expect(t, p.verify(5, stored(load.input.partitions[0], 5, 20)), "wrong value")
}

func TestCompactionMustPreserveTheTable(t *testing.T) {
	p := newWorkload(0, true).compacted.partitions[0]
	p.topic.keys = 1
	tombstone := int64(2)
	for p.value(tombstone) != nil || p.value(tombstone-1) == nil {
		tombstone++
	}
	present := make([]bool, tombstone+1)
	expect(t, p.verifyTable(present), "")
	expect(t, p.verifyTable(present[:tombstone]), "lost the last value")
	present[tombstone-1] = true
	expect(t, p.verifyTable(present[:tombstone]), "")
	expect(t, p.verifyTable(present), "deleted key")
	present[tombstone] = true
	expect(t, p.verifyTable(present), "")
}

func TestAPartitionStartsWithinItsDeletions(t *testing.T) {
	p := newWorkload(0, true).purged.partitions[0]
	expect(t, p.verifyStart(5, 5, 5), "")
	expect(t, p.verifyStart(4, 5, 8), "must start")
	expect(t, p.verifyStart(9, 5, 8), "must start")
}
