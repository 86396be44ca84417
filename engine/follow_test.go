package engine_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/enginetest"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

// Whatever changes rows, the follower knows when the call returns.
func TestAFollowerKnowsEveryChange(t *testing.T) {
	pebble, err := pebbledb.Open("db", pebbledb.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	for name, e := range map[string]engine.Engine{"memdb": memdb.New(memdb.Options{}), "pebbledb": pebble} {
		t.Run(name, func(t *testing.T) {
			defer func() { require.NoError(t, e.Close()) }()
			r := rand.New(rand.NewPCG(1, 1))
			key := func() []byte { return strconv.AppendInt(nil, 100+r.Int64N(100), 10) }
			write := func(e engine.Engine) {
				var b engine.Batch
				for range r.IntN(5) {
					b.Put([]engine.CF{engine.Lock, engine.Raw}[r.IntN(2)], key(), key())
					b.Delete(engine.Lock, key())
				}
				_, err := e.Write(&b)
				require.NoError(t, err)
			}
			write(e)
			mirror, err := enginetest.NewMirror(e, engine.Lock)
			require.NoError(t, err)
			followed := engine.Follow(e, engine.Lock, mirror)
			ingests := followed.Limits().CanIngest
			require.Equal(t, name == "pebbledb", ingests)
			for range 300 {
				write(followed)
				from, to := key(), key()
				cf := []engine.CF{engine.Lock, engine.Raw}[r.IntN(2)]
				switch kind := r.IntN(10); {
				case string(from) >= string(to):
				case kind == 0:
					_, err = followed.DeleteRange(cf, from, to)
				case kind == 1 && ingests:
					once := from
					_, err = followed.IngestRange(t.Context(), cf, from, to, func() (key, value []byte, err error) {
						if key, once = once, nil; key == nil {
							err = io.EOF
						}
						return key, key, err
					})
				case kind == 2 && ingests:
					err = followed.DiscardRange(cf, from, to)
				}
				require.NoError(t, err)
				require.NoError(t, mirror.Compare())
			}
		})
	}
}

// deafFollower cannot read what has changed.
type deafFollower struct{ err error }

func (f deafFollower) Applied([]engine.Op)            {}
func (f deafFollower) Replaced(from, to []byte) error { return f.err }

// A damaged row is an error for those who read it, and does not end the store.
func TestOnlyAStorageFailureOfAFollowerCounts(t *testing.T) {
	failure := errors.New("failure")
	for _, c := range []struct{ err, want error }{{&engine.Corrupt{}, nil}, {failure, failure}, {nil, nil}} {
		e := engine.Follow(memdb.New(memdb.Options{}), engine.Lock, deafFollower{c.err})
		_, err := e.DeleteRange(engine.Lock, nil, nil)
		require.Equal(t, c.want, err)
		_, err = e.DeleteRange(engine.Raw, nil, nil)
		require.NoError(t, err)
	}
}

// halfway is an engine whose range deletions fail after they have begun.
type halfway struct {
	engine.Engine
	failure error
}

func (e halfway) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	seq, err := e.Engine.DeleteRange(cf, from, to)
	return seq, errors.Join(err, e.failure)
}

// After a change that fails, the follower knows what the engine holds.
func TestAFollowerKnowsFailedChanges(t *testing.T) {
	e, failure := memdb.New(memdb.Options{}), errors.New("failure")
	var b engine.Batch
	b.Put(engine.Lock, []byte("k"), nil)
	_, err := e.Write(&b)
	require.NoError(t, err)
	mirror, err := enginetest.NewMirror(e, engine.Lock)
	require.NoError(t, err)
	_, err = engine.Follow(halfway{e, failure}, engine.Lock, mirror).DeleteRange(engine.Lock, nil, nil)
	require.ErrorIs(t, err, failure)
	require.NoError(t, mirror.Compare())
}
