package host

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

func TestIteratorsAgreeWithTheProductsEngine(t *testing.T) {
	var batch engine.Batch
	for _, key := range []string{"b", "b\x00", "d", "f"} {
		batch.Put(engine.Write, []byte(key), nil)
		batch.Put(engine.Lock, []byte(key+"\x00"), nil)
	}
	product := memdb.New(memdb.Options{})
	_, err := product.Write(&batch)
	require.NoError(t, err)
	ours, theirs := snapshot{machine.Response{View: machine.View{}.With(machine.Batch{Ops: batch.Ops()})}}, product.Snapshot()
	defer theirs.Close()

	keys := func(s engine.Snapshot, o engine.IterOptions, from string) (found []string) {
		it := s.Iterator(engine.Write, o)
		for ok := it.First() && (from == "" || it.Seek([]byte(from))); ok; ok = it.Next() {
			found = append(found, string(it.Key()))
		}
		require.NoError(t, it.Close())
		return found
	}
	places := []string{"", "a", "b", "c", "d", "f", "g"}
	for _, lower := range places {
		for _, upper := range places {
			for _, from := range places {
				for _, reverse := range []bool{false, true} {
					o := engine.IterOptions{Lower: []byte(lower), Upper: []byte(upper), Reverse: reverse}
					require.Equal(t, keys(theirs, o, from), keys(ours, o, from), "[%q, %q) from %q, reverse: %v", lower, upper, from, reverse)
				}
			}
		}
	}
}
