package isolation

import (
	"fmt"
	"slices"
)

// rangeFlaw returns how the result of a range breaks its limit, bounds or order, or "".
func rangeFlaw(op *Op) string {
	if op.Limit > 0 && len(op.Pairs) > op.Limit {
		return fmt.Sprintf("%d pairs, with a limit of %d", len(op.Pairs), op.Limit)
	}
	for i, p := range op.Pairs {
		switch {
		case p.Key < op.Key || (op.To != "" && p.Key >= op.To):
			return fmt.Sprintf("%q, which is outside", p.Key)
		case p.Value == "":
			return fmt.Sprintf("%q without a value", p.Key)
		case i > 0 && (p.Key == op.Pairs[i-1].Key || (p.Key < op.Pairs[i-1].Key) != op.Reverse):
			return fmt.Sprintf("%q after %q", p.Key, op.Pairs[i-1].Key)
		}
	}
	return ""
}

// rangeReads passes on the pairs of a range without flaws, and an empty value for each of
// the sorted keys that the range covered and did not return.
func rangeReads(op *Op, keys []Bytes, note func(Pair)) {
	from, to := op.Key, op.To
	if n := len(op.Pairs); n > 0 && n == op.Limit { // the range ended at its last pair
		if last := op.Pairs[n-1].Key; op.Reverse {
			from = last
		} else {
			to = last + "\x00"
		}
	}
	returned := make(map[Bytes]bool, len(op.Pairs))
	for _, p := range op.Pairs {
		returned[p.Key] = true
		note(p)
	}
	first, _ := slices.BinarySearch(keys, from)
	for _, key := range keys[first:] {
		if to != "" && key >= to {
			break
		}
		if !returned[key] {
			note(Pair{Key: key})
		}
	}
}
