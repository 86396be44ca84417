package raw

import (
	"context"
	"hash/crc64"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Checksum summarizes a set of rows regardless of their order. To combine disjoint ranges,
// XOR the sums and add the counts.
type Checksum struct {
	Sum   uint64 // XOR over the rows of CRC-64/XZ of key and value
	Rows  uint64
	Bytes uint64
}

// Range is the keys [Start, End), with the bounds of a Scan.
type Range struct{ Start, End []byte }

// Checksum returns the checksum of the unexpired rows in the ranges. It verifies what it reads.
func (kv *KV) Checksum(ctx context.Context, ref region.Ref, ranges []Range) (Checksum, error) {
	if len(ranges) > kv.limits.BatchKeys {
		return Checksum{}, request.Invalidf("batch of %d ranges is larger than %d", len(ranges), kv.limits.BatchKeys)
	}
	view, err := kv.View(ctx, ref)
	if err != nil {
		return Checksum{}, err
	}
	defer view.Close()

	var c Checksum
	table := crc64.MakeTable(crc64.ECMA)
	for _, r := range ranges {
		err := view.eachRow(&Scan{Start: r.Start, End: r.End, Verify: true}, func(key, value []byte, _ uint64) (bool, error) {
			c.Sum ^= crc64.Update(crc64.Update(0, table, key), table, value)
			c.Rows++
			c.Bytes += uint64(len(key) + len(value))
			return true, nil
		})
		if err != nil {
			return Checksum{}, err
		}
	}
	return c, nil
}
