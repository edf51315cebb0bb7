// The content of a record follows from its partition and its number, so the verifier stores no records.

package main

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

const (
	keyBytes    = 8
	valueBytes  = 992
	recordBytes = keyBytes + valueBytes
	noiseBytes  = 8 << 20
	// In the compacted topic.
	recordsPerTombstone = 20
)

// Each value is a slice of these random bytes, which costs neither a copy nor a generator.
var noise = func() []byte {
	bytes := make([]byte, noiseBytes+valueBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(bytes)
	return bytes
}()

// mix is the output function of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (p *partition) keyNumber(number int64) uint64 {
	if p.topic.keys == 0 {
		return uint64(number)
	}
	return mix(mix(p.seed+uint64(number))) % p.topic.keys
}

func (p *partition) key(number int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, keyBytes), p.keyNumber(number))
}

// value returns nil for a tombstone.
func (p *partition) value(number int64) []byte {
	if source := p.topic.source; source != nil {
		return transform(source.partitions[p.index].value(number))
	}
	hash := mix(p.seed + uint64(number))
	if p.topic.keys != 0 && (hash>>32)%recordsPerTombstone == 0 {
		return nil
	}
	return noise[hash%noiseBytes:][:valueBytes]
}

// transform is the work of the pipeline.
func transform(value []byte) []byte {
	result := slices.Clone(value)
	slices.Reverse(result)
	return result
}
