// The rules for what a consumer may receive.

package main

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// verify checks that a record is the one with this number.
func (p *partition) verify(number int64, record *kgo.Record) error {
	value := p.value(number)
	switch {
	case number >= p.expectedRecords():
		return fmt.Errorf("%v has a record at offset %d that was never sent", p, record.Offset)
	case p.topic.source == nil && record.Offset != number:
		return fmt.Errorf("%v continues at offset %d instead of %d", p, record.Offset, number)
	case !bytes.Equal(record.Key, p.key(number)):
		return fmt.Errorf("%v has key %x at offset %d instead of %x", p, record.Key, record.Offset, p.key(number))
	case !bytes.Equal(record.Value, value) || (record.Value == nil) != (value == nil):
		return fmt.Errorf("%v has a wrong value at offset %d", p, record.Offset)
	}
	return nil
}

// verifyTable checks that the offsets that compaction has left give the same table as all offsets.
func (p *partition) verifyTable(present []bool) error {
	last := make([]int64, p.topic.keys)
	for offset := range int64(len(present)) {
		last[p.keyNumber(offset)] = offset
	}
	for offset := range int64(len(present)) {
		key := p.keyNumber(offset)
		switch {
		case present[last[key]]:
		case p.value(last[key]) != nil:
			return fmt.Errorf("%v has lost the last value of key %x, at offset %d", p, key, last[key])
		case present[offset] && p.value(offset) != nil:
			return fmt.Errorf("%v has the deleted key %x at offset %d, without its tombstone", p, key, offset)
		}
	}
	return nil
}

// verifyStart checks the first offset against the deletions that were acknowledged and those that were allowed.
func (p *partition) verifyStart(start, deleted, deletable int64) error {
	if start < deleted || start > deletable {
		return fmt.Errorf("%v starts at offset %d, but must start between %d and %d", p, start, deleted, deletable)
	}
	return nil
}
