package etcdstore

import (
	"bytes"
	"slices"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A request fetches its rows in groups, and stops in advance after so many bytes. The first group
	// is small, because its memory is accounted for only when the sizes are known.
	firstFetchRows = 4
	fetchRows      = 32
	fetchBytes     = 8 << 20

	// A write fetches its first ranges in advance, unless they are larger than this.
	fetchRanges     = 8
	fetchRangeBytes = 256 << 10
)

// namedRows collects the rows that a request may read.
type namedRows struct {
	single [][]byte
	leases [][]byte // single rows that are known to be small
	ranges []rowRange

	selections selections
	compared   comparedKeys

	derived func(*evaluation) [][]byte // returns further single rows, which the ranges list; may be nil
}

// rowRange is the rows in [from, to).
type rowRange struct{ from, to []byte }

func (r rowRange) contains(other rowRange) bool {
	return bytes.Compare(r.from, other.from) <= 0 && bytes.Compare(other.to, r.to) <= 0
}

// fetchedRange has all rows that a range had in a committed state.
type fetchedRange struct {
	rowRange
	rows []client.Pair
}

// within returns the rows of a part of the range.
func (f *fetchedRange) within(part rowRange) []client.Pair {
	compare := func(p client.Pair, row []byte) int { return bytes.Compare(p.Key, row) }
	first, _ := slices.BinarySearchFunc(f.rows, part.from, compare)
	end, _ := slices.BinarySearchFunc(f.rows, part.to, compare)
	return f.rows[first:max(first, end)]
}

// prefetch reads rows from the latest state.
func (e *evaluation) prefetch(named namedRows) error {
	st := e.store.current.Load()
	if st == nil || len(named.single)+len(named.leases)+len(named.ranges) == 0 {
		return nil
	}

	return e.run(st, nil, func(e *evaluation) error {
		// The ranges come first, because they often contain the single rows.
		for _, r := range named.ranges[:min(len(named.ranges), fetchRanges)] {
			e.fetchRange(r)
		}

		rows := named.single
		if named.derived != nil {
			rows = slices.Concat(rows, named.derived(e))
		}

		e.fetch(named.leases)
		e.fetchInGroups(rows)
		return nil
	})
}

func (e *evaluation) fetchInGroups(rows [][]byte) {
	first := min(len(rows), firstFetchRows)
	e.fetch(rows[:first])
	for group := range slices.Chunk(rows[first:], fetchRows) {
		if e.fetched.size < fetchBytes {
			e.fetch(group)
		}
	}
}

// readStore runs a read that begins at a row. Rounds do not notice if that row's region is down.
func (e *evaluation) readStore(row []byte, read func() error) error {
	if row[0] == etcdrow.Lease {
		defer e.store.expiry.watchRead()()
	}
	return read()
}

// fetchRange keeps the rows of a range until the request ends, if they are few.
func (e *evaluation) fetchRange(r rowRange) {
	if e.fetchedRange(r) != nil {
		return
	}

	f, size := fetchedRange{rowRange: r}, 0
	check(e.readStore(r.from, func() error {
		return e.state.scan(e.ctx, e.store.kv, client.Scan{From: r.from, To: r.to}, func(row, value []byte) (more bool) {
			f.rows = append(f.rows, client.Pair{Key: row, Value: value})
			size += rowOverhead + len(row) + len(value)
			return size <= fetchRangeBytes
		})
	}))

	if size <= fetchRangeBytes {
		e.fetched.ranges = append(e.fetched.ranges, f)
		e.fetched.size += size
		e.account(0)
	}
}

// fetchedRange returns a fetched range that contains r, or nil.
func (e *evaluation) fetchedRange(r rowRange) *fetchedRange {
	for i := range e.fetched.ranges {
		if f := &e.fetched.ranges[i]; f.contains(r) {
			return f
		}
	}
	return nil
}

// scan is like the method of a state, but uses the fetched ranges for the request's own state.
func (e *evaluation) scan(st *state, r client.Scan, visit func(row, value []byte) bool) error {
	part := rowRange{r.From, r.To}
	f := e.fetchedRange(part)
	if f == nil || st != e.state {
		return e.readStore(r.From, func() error { return st.scan(e.ctx, e.store.kv, r, visit) })
	}

	return st.overlay(r, visit, func(visit func(row, value []byte) bool) error {
		order := slices.All[[]client.Pair]
		if r.Reverse {
			order = slices.Backward
		}
		for _, row := range order(f.within(part)) {
			if !visit(row.Key, row.Value) {
				break
			}
		}
		return nil
	})
}
