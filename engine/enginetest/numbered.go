package enginetest

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/engine"
)

// An engine's rows show which numbered batches it holds. Batch n puts its number and a
// row of its own and deletes the row some batches before, in several families; so after
// batches 1 to n there are n and exactly the last rows.

const numberedRows = 3

var numberedFamilies = []engine.CF{engine.Raw, engine.Write, engine.Local}

func numberedRow(n int) []byte { return fmt.Appendf(nil, "row %09d", n) }

// NumberedBatch returns batch n, from 1 on. The filler is the row's value.
func NumberedBatch(n int, filler []byte) *engine.Batch {
	var b engine.Batch
	for _, cf := range numberedFamilies {
		b.Put(cf, []byte("last"), fmt.Append(nil, n))
		b.Put(cf, numberedRow(n), filler)
		b.Delete(cf, numberedRow(n-numberedRows))
	}
	return &b
}

// CountNumbered returns n if s holds exactly the batches 1 to n. It returns an error if
// a batch is missing or partial.
func CountNumbered(s engine.Snapshot) (int, error) {
	count := -1
	for _, cf := range numberedFamilies {
		n, err := countFamily(s, cf)
		if err != nil {
			return 0, fmt.Errorf("family %s: %w", cf, err)
		}
		if count >= 0 && n != count {
			return 0, fmt.Errorf("family %s is of batch %d, another of batch %d", cf, n, count)
		}
		count = n
	}
	return count, nil
}

func countFamily(s engine.Snapshot, cf engine.CF) (n int, err error) {
	value, found, err := s.Get(cf, []byte("last"))
	if err != nil {
		return 0, err
	}
	if found {
		if _, err := fmt.Sscan(string(value), &n); err != nil {
			return 0, err
		}
	}
	var want, got []string
	for row := max(1, n-numberedRows+1); row <= n; row++ {
		want = append(want, string(numberedRow(row)))
	}
	it := s.Iterator(cf, engine.IterOptions{Lower: []byte("row ")})
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		if _, err := it.Value(); err != nil {
			return 0, err
		}
		got = append(got, string(it.Key()))
	}
	if err := it.Err(); err != nil {
		return 0, err
	}
	if !slices.Equal(got, want) {
		return 0, fmt.Errorf("after batch %d there are %q, not %q", n, got, want)
	}
	return n, nil
}
