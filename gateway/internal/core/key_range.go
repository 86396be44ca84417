package core

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// keyRange holds the keys in [start, end). An empty end means no upper bound.
type keyRange struct{ start, end []byte }

// rangeOf returns the keys in [start, end) that begin with prefix.
func rangeOf(prefix, start, end []byte) (keyRange, error) {
	if n := max(len(prefix), len(start), len(end)); n > MaxKey+1 {
		return keyRange{}, TooLarge("a prefix or bound of %d bytes exceeds the limit of %d", n, MaxKey+1)
	}
	if len(end) > 0 && bytes.Compare(start, end) > 0 {
		return keyRange{}, Invalid("start is after end: start is the lower bound, also in a reverse scan")
	}
	return keyRange{start, end}.within(prefix, keyspace.PrefixRange(prefix).End), nil
}

func (r keyRange) within(start, end []byte) keyRange {
	if bytes.Compare(start, r.start) > 0 {
		r.start = start
	}
	if len(end) > 0 && (len(r.end) == 0 || bytes.Compare(end, r.end) < 0) {
		r.end = end
	}
	if r.empty() {
		r.start = r.end
	}
	return r
}

func (r keyRange) empty() bool { return len(r.end) > 0 && bytes.Compare(r.start, r.end) >= 0 }

// resumed returns the rest of a scan whose next key is next.
func (r keyRange) resumed(next []byte, reverse bool) keyRange {
	if reverse {
		return r.within(nil, base.NextKey(next))
	}
	return r.within(next, nil)
}
