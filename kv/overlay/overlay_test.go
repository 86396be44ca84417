package overlay

import (
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
)

func rowsOf(state map[string]string) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		var key []byte // is reused, as by the reader of a file
		for _, k := range slices.Sorted(maps.Keys(state)) {
			if key = append(key[:0], k...); !yield(bulk.Row{Key: key, Value: []byte(state[k])}, nil) {
				return
			}
		}
	}
}

func lines(t *testing.T, rows iter.Seq2[bulk.Row, error]) (all []string) {
	for row, err := range rows {
		require.NoError(t, err)
		all = append(all, fmt.Sprintf("%s=%s", row.Key, row.Value))
	}
	return all
}

func TestAnOverlayEqualsAMap(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	for seed := range uint64(30) {
		random, first := rand.New(rand.NewPCG(seed, 0)), make(map[string]string)
		key := func() []byte { return fmt.Append(nil, random.IntN(200)) }
		for range 100 {
			first[string(key())] = "first"
		}
		state, b := maps.Clone(first), NewBuilder(dir, 256<<(seed%8))
		for i := range random.IntN(1000) {
			switch k, n := key(), random.IntN(100); {
			case n < 70:
				state[string(k)] = fmt.Sprint("secret", i)
				require.NoError(t, b.Put(ctx, k, []byte(state[string(k)]), 0))
			case n < 98:
				delete(state, string(k))
				require.NoError(t, b.Delete(ctx, k))
			default:
				r := keyspace.Range{Start: k[:random.IntN(len(k)+1)], End: key()}
				if !r.Contains(r.Start) {
					r.End = nil
				}
				maps.DeleteFunc(state, func(k, _ string) bool { return r.Contains([]byte(k)) })
				b.Reset(r)
			}
			require.True(t, len(b.recent)*entryBytes < b.memory && len(b.runs) < 3*runsAtOnce, "memory and open files are bounded")
		}
		changed := maps.Clone(state)
		maps.DeleteFunc(changed, func(_, value string) bool { return value == "first" })
		require.Equal(t, lines(t, rowsOf(changed)), lines(t, b.Rows(ctx)), "seed %d", seed)

		o, err := b.Finish(ctx)
		require.NoError(t, err)
		var got []string
		var start []byte
		for _, end := range append(o.Divide(keyspace.Range{}, 500), nil) {
			got, start = append(got, lines(t, o.Apply(ctx, keyspace.Range{Start: start, End: end}, rowsOf(first)))...), end
		}
		require.Equal(t, lines(t, rowsOf(state)), got, "seed %d", seed)
		for k := range first {
			_, changed := o.Measure(keyspace.Range{Start: []byte(k), End: []byte(k + "\x00")})
			require.True(t, changed || state[k] == first[k], "seed %d, key %s", seed, k)
		}
		stored, err := io.ReadAll(io.NewSectionReader(o.run.file, 0, 1<<30))
		require.NoError(t, err)
		require.NotContains(t, string(stored), "secret")
		b.Close()
	}
	left, _ := os.ReadDir(dir)
	require.Empty(t, left)
}
