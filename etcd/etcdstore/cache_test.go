package etcdstore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestCachedKeyFollowsTheWritesOfAnotherStore(t *testing.T) {
	r := start(t)
	reader, writer := r.manual(), r.manual()
	reader.latest()
	require.Nil(t, reader.get("k"))
	reader.link.failGets.Store(true)

	for _, value := range []string{"first", "second"} {
		writer.put("k", value)
		writer.foldAll()
		require.Empty(t, reader.rebase().entries)
		require.Equal(t, value, string(reader.get("k").GetValue()))
	}
	require.Error(t, errorOf(reader.Range(t.Context(), &pb.RangeRequest{Key: []byte("not cached")})))
	reader.link.failGets.Store(false)

	// A store that loads its state again has not seen the entries in between.
	writer.put("k", "third")
	writer.foldAll()
	reader.mustReload.Store(true)
	require.Equal(t, "third", string(reader.get("k").GetValue()))
}

func TestReadThatOutlastsItsBaseFillsTheCacheUnlessTheKeyHasChanged(t *testing.T) {
	r := start(t)
	reader, writer := r.manual(), r.manual()
	reader.SetCacheBytes(1 << 20)
	slowGet := func(key string, meanwhile func()) {
		writer.put("other", "value")
		began := reader.latest()
		meanwhile()
		writer.foldAll()
		require.Empty(t, reader.rebase().entries)

		require.NoError(t, reader.newEvaluation(t.Context()).run(began, nil, func(e *evaluation) error {
			require.Nil(t, e.get(keyRow([]byte(key))))
			return nil
		}))
	}

	slowGet("unchanged", func() {})
	slowGet("changed", func() { writer.put("changed", "new") })
	reader.link.failGets.Store(true)
	require.Nil(t, reader.get("unchanged"))
	require.Equal(t, "new", string(reader.get("changed").GetValue()))
}

// A request keeps its state while it runs, so the cache is also read and filled at earlier bases.
func TestCacheAgreesWithEveryBase(t *testing.T) {
	const rows = 40
	random := rand.New(rand.NewPCG(*seed, 0))
	at := func(index int) checkpoint { return checkpoint{folded: position{index: int64(index)}} }

	c := newRowCache(at(0))
	c.limit = testCacheBytes
	bases, hits := make([][rows][]byte, 1), 0
	for step := range 20_000 {
		row := []byte{byte(random.IntN(rows))}
		base := max(0, len(bases)-1-random.IntN(3))

		if value, found := c.get(at(base), row); found {
			require.Equal(t, bases[base][row[0]], value, "step %d", step)
			hits++
		} else {
			value, upTo := bases[base][row[0]], base
			for upTo+1 < len(bases) && bytes.Equal(bases[upTo+1][row[0]], value) && random.IntN(4) > 0 {
				upTo++
			}
			c.add(int64(upTo), row, value)
		}

		if random.IntN(4) == 0 {
			next := bases[len(bases)-1]
			next[row[0]] = nil
			if random.IntN(4) > 0 { // some of these are too large for the cache
				next[row[0]] = fmt.Append(nil, step, strings.Repeat("x", random.IntN(100)))
			}
			c.advance(at(len(bases)), []*entry{{changes: []*change{{row: row, value: next[row[0]]}}}})
			bases = append(bases, next)
		}

		size := 0
		for row, cached := range c.rows {
			size += cachedSize(row, cached.value)
		}
		require.Equal(t, size, c.size)
		require.LessOrEqual(t, size, c.limit)
	}
	require.Greater(t, hits, 5000)
}
