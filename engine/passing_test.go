package engine_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
)

// knowing is a follower that knows which keys exist, except for the key "?".
type knowing map[string]bool

func (k knowing) Replaced(_, _ []byte) error { return nil }
func (k knowing) Lacks(key []byte) bool      { return string(key) != "?" && !k[string(key)] }

func (k knowing) Applied(ops []engine.Op) {
	for _, op := range ops {
		k[string(op.Key)] = !op.Delete
	}
}

// recording keeps the last batch that it has written.
type recording struct {
	engine.Engine
	last string
}

func (e *recording) Write(b *engine.Batch) (uint64, error) {
	e.last = b.String()
	return e.Engine.Write(b)
}

func TestALockOfOneBatchDoesNotReachTheEngine(t *testing.T) {
	e := &recording{Engine: memdb.New(memdb.Options{})}
	var b engine.Batch
	for _, key := range []string{"new", "old", "?"} {
		b.Put(engine.Lock, []byte(key), nil)
		b.Put(engine.Write, []byte(key), nil)
		b.Delete(engine.Lock, []byte(key))
	}
	_, err := engine.Follow(e, engine.Lock, knowing{"old": true}).Write(&b)
	require.NoError(t, err)
	require.Equal(t, 9, b.Len(), "the caller's batch stays as it is")
	require.Equal(t, `put write "new" = ""
put write "old" = ""
delete lock "old"
put write "?" = ""
delete lock "?"
`, e.last)
}

func TestLeavingOutPassingRowsChangesNoResult(t *testing.T) {
	plain, follower := memdb.New(memdb.Options{}), knowing{}
	followed := engine.Follow(memdb.New(memdb.Options{}), engine.Lock, follower)
	r, keys, families := rand.New(rand.NewPCG(1, 1)), []string{"a", "b", "c", "?"}, []engine.CF{engine.Lock, engine.Write}
	for step := range 3000 {
		var b engine.Batch
		for i := range r.IntN(12) {
			if cf, key := families[r.IntN(4)/3], []byte(keys[r.IntN(len(keys))]); r.IntN(2) == 0 {
				b.Delete(cf, key)
			} else {
				b.Put(cf, key, []byte{byte(step), byte(i)})
			}
		}
		var rows [2][]engine.Op
		for i, e := range []engine.Engine{plain, followed} {
			_, err := e.Write(&b)
			require.NoError(t, err)
			view := e.Snapshot()
			for _, key := range keys {
				for _, cf := range families {
					value, found, err := view.Get(cf, []byte(key))
					require.NoError(t, err)
					require.True(t, e == plain || cf != engine.Lock || found == follower[key], "step %d: the follower differs", step)
					rows[i] = append(rows[i], engine.Op{Delete: !found, Value: value})
				}
			}
			view.Close()
		}
		require.Equal(t, rows[0], rows[1], "step %d:\n%s", step, &b)
	}
}
