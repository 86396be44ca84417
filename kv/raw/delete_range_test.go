package raw_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/raw"
)

func TestSwapDoesNotUndoARangeDeletion(t *testing.T) {
	for _, order := range [][]string{{"swap", "delete"}, {"delete", "swap"}} {
		synctest.Test(t, func(t *testing.T) {
			b := &between{Backend: newBackend(t)}
			kv, ctx, key := raw.New(b, raw.Options{}), t.Context(), []byte("k")
			require.NoError(t, kv.Write(ctx, ref, put("k", "old")))
			b.hold = make(chan struct{})

			requests := map[string]func(){
				"delete": func() { assert.NoError(t, kv.DeleteRange(ctx, ref, "", key, nil)) },
				"swap": func() {
					got, err := kv.CompareAndSwap(ctx, ref, raw.Swap{Key: key, Previous: []byte("old")})
					assert.NoError(t, err)
					assert.Equal(t, order[0] == "swap", got.Done)
				},
			}
			for _, name := range order {
				go requests[name]()
				synctest.Wait()
			}
			close(b.hold)
			synctest.Wait()

			_, found, err := kv.Get(ctx, ref, "", key)
			require.NoError(t, err)
			require.False(t, found, order)
		})
	}
}
