package stores

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// registers is how many keys there are with a history. They fill the key space
// evenly; scratch keys lie between them, in a family of their own.
const registers = 48

func keyOf(register int) []byte { return registerKeys[register] }

var registerKeys = func() (all [registers][]byte) {
	for i := range all {
		all[i] = fmt.Appendf(nil, "k%02d", i)
	}
	return all
}()

// scratchOf is a key behind that of a register.
func scratchOf(register, number int) []byte {
	return fmt.Appendf(nil, "%ss%d", keyOf(register), number)
}

const scratchesPerRegister = 4

// registersIn are those whose keys lie in a region.
func registersIn(r *metapb.Region) (from, to int) {
	for from < registers && !region.Contains(r, keyOf(from)) {
		from++
	}
	to = from
	for to < registers && region.Contains(r, keyOf(to)) {
		to++
	}
	return from, to
}

// splitKeyIn is a key at which a region can be split, nil if there is none.
func splitKeyIn(r *metapb.Region, random *rand.Rand) []byte {
	from, to := registersIn(r)
	if from < to && bytes.Equal(r.StartKey, keyOf(from)) {
		from++
	}
	if from >= to {
		return nil
	}
	return keyOf(from + random.IntN(to-from))
}

// divide cuts the key space into regions of about the same size.
func divide(regions int) (starts [][]byte) {
	starts = [][]byte{nil}
	for i := 1; i < regions; i++ {
		starts = append(starts, keyOf(i*registers/regions))
	}
	return starts
}

// bound returns the bound of a region that begins at a key. Transactions have encoded keys.
func (c *cluster) bound(key []byte) []byte {
	if c.options.txn == nil || key == nil {
		return key
	}
	return mvcc.EncodeKey(key)
}

func adjacent(left, right *metapb.Region) bool {
	return len(left.EndKey) > 0 && bytes.Equal(left.EndKey, right.StartKey)
}

func overlap(a, b *metapb.Region) bool {
	return (len(a.EndKey) == 0 || bytes.Compare(b.StartKey, a.EndKey) < 0) &&
		(len(b.EndKey) == 0 || bytes.Compare(a.StartKey, b.EndKey) < 0)
}
