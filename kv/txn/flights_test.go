package txn_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// A read of several keys waits for the writes of all of them, whichever ends last.
func TestReadsWaitForEveryWriteInFlight(t *testing.T) {
	keys := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	reads := map[string]func(b *both) ([]txn.Pair, error){
		"batch": func(b *both) ([]txn.Pair, error) { return b.kv.BatchGet(b.t.Context(), b.ref, txn.Read{At: 20}, keys) },
		"scan": func(b *both) ([]txn.Pair, error) {
			return b.kv.Scan(b.t.Context(), b.ref, txn.Read{At: 20}, txn.Scan{Limit: 9})
		},
	}
	for name, read := range reads {
		for last := range keys {
			t.Run(fmt.Sprint(name, last), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBoth(t)
					b.hold = true
					for i, key := range keys {
						go b.kv.Prewrite(t.Context(), b.ref, oneRound(percolator.OnePhase, uint64(10+i), string(key)))
						synctest.Wait()
					}
					found := make(chan int, 1)
					go func() {
						pairs, _ := read(b) // an error has no pairs
						found <- len(pairs)
					}()
					for i := range keys {
						synctest.Wait()
						b.held[(last+1+i)%len(keys)]()
					}
					require.Equal(t, len(keys), <-found)
				})
			})
		}
	}
}
