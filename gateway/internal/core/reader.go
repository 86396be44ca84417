package core

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/client"
)

// The values of a group of keys are in memory before they can be counted. So the first group is
// small, and the groups grow slowly if the values are large.
const (
	firstGroup  = 4
	readGroup   = 32
	lockGroup   = readGroup / 2 // a transaction keeps a second copy of what it has locked
	smallValues = 64 << 10      // bytes
)

// nextGroup returns the number of keys that follow a group of n, after so many bytes of values.
func nextGroup(n, bytes int) int {
	if 0 < bytes && bytes <= smallValues {
		return readGroup
	}
	return min(2*n, readGroup)
}

// reader reads the values for one attempt at a batch or transaction, within MaxRead.
type reader struct {
	call      *Call
	from      source
	tx        *client.Tx // the same as from; nil for raw keys, which have no operations on ranges
	bytes     int
	rangeKeys map[string]bool         // the keys that the attempt has found in ranges
	known     map[string]client.Entry // as they were before the attempt's writes
}

func (r *reader) count(bytes int) error {
	r.bytes += bytes
	if r.bytes > MaxRead {
		return TooLarge("the values that the request reads exceed the limit of %d MiB: read fewer keys, or scan them", MaxRead>>20)
	}
	return r.call.hold(r.bytes)
}

// read returns the entries of keys. It must precede the attempt's writes.
func (r *reader) read(ctx context.Context, keys [][]byte) (entries []client.Entry, err error) {
	for n := firstGroup; len(keys) > 0; n = nextGroup(n, r.bytes) {
		group := keys[:min(n, len(keys))]
		if err := r.fetch(ctx, group); err != nil {
			return nil, err
		}

		for _, key := range group {
			e := r.known[string(key)]
			if err := r.count(len(e.Value)); err != nil {
				return nil, err
			}
			entries = append(entries, e)
		}
		keys = keys[len(group):]
	}
	return entries, nil
}

// fetch reads those of the keys that are not known yet.
func (r *reader) fetch(ctx context.Context, keys [][]byte) error {
	missing := slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool {
		_, known := r.known[string(key)]
		return known
	})
	entries, err := r.from.BatchGetEntries(ctx, missing)

	if r.known == nil {
		r.known = make(map[string]client.Entry, len(entries))
	}
	for _, e := range entries {
		r.known[string(e.Key)] = e
	}
	return err
}
