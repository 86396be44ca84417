package engine

import (
	"bytes"
	"cmp"
	"slices"
)

// knower is a Follower that can tell which keys the engine lacks. It is asked only about keys that
// the caller is about to write. It may answer false whenever it is not sure.
type knower interface {
	Lacks(key []byte) bool
}

// withoutPassing returns b without the operations on cf that no reader could see: those that a
// later one overwrites, and the deletion of a row that the batch itself has created. A lock that
// is written and removed in one batch thus never reaches the engine. The result may be b.
func withoutPassing(b *Batch, cf CF, k knower) *Batch {
	var order []int // of the family's operations, by key and then by position
	deletes := 0
	for i := range b.ops {
		if op := &b.ops[i]; op.CF == cf {
			order = append(order, i)
			if op.Delete {
				deletes++
			}
		}
	}
	if deletes == 0 || deletes == len(order) {
		return b
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(bytes.Compare(b.ops[i].Key, b.ops[j].Key), cmp.Compare(i, j)) })
	var passing []int
	for n := 1; n < len(order); n++ {
		op := &b.ops[order[n]]
		if !bytes.Equal(op.Key, b.ops[order[n-1]].Key) {
			continue
		}
		passing = append(passing, order[n-1])
		last := n+1 == len(order) || !bytes.Equal(op.Key, b.ops[order[n+1]].Key)
		if last && op.Delete && k.Lacks(op.Key) {
			passing = append(passing, order[n])
		}
	}
	if len(passing) == 0 {
		return b
	}
	slices.Sort(passing)
	rest := &Batch{ops: make([]Op, 0, len(b.ops)-len(passing))}
	for i, op := range b.ops {
		if len(passing) > 0 && passing[0] == i {
			passing = passing[1:]
			continue
		}
		rest.ops, rest.bytes = append(rest.ops, op), rest.bytes+len(op.Key)+len(op.Value)
	}
	return rest
}
