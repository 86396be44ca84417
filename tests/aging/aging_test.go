package aging

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

var (
	duration = flag.Duration("duration", 20*time.Second, "how long the engines are written to")
	seed     = flag.Uint64("seed", 1, "of the operations")
)

type opener func(dir string, fatal func(error)) (engine.Engine, error)

// totals counts what the lives of one kind of engine have been through.
type totals struct{ lives, episodes, restarts, compactions, reads atomic.Uint64 }

func TestEnginesMatchTheModelAsTheyAge(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes 20 seconds")
	}
	t.Logf("-seed=%d", *seed)
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	engines := []struct {
		name       string
		open       opener
		old, young int // lives at a time
		totals     totals
	}{
		// Whether a new Badger meets the race of its two compactors is a toss of a coin.
		{name: "badger", old: 2, young: 6, open: func(dir string, fatal func(error)) (engine.Engine, error) {
			return badgerdb.Open(dir, badgerdb.Options{MemtableBytes: memtableBytes, OnFatal: fatal})
		}},
		{name: "pebble", old: 2, young: 1, open: func(dir string, fatal func(error)) (engine.Engine, error) {
			return pebbledb.Open(dir, pebbledb.Options{MemtableBytes: memtableBytes, OnFatal: fatal})
		}},
	}
	var all sync.WaitGroup // t.Parallel would run only as many as there are processors
	for i := range engines {
		kind := &engines[i]
		for n := range kind.old + kind.young {
			all.Go(func() {
				passed := t.Run(fmt.Sprint(kind.name, "/", n), func(t *testing.T) {
					rng := rand.New(rand.NewPCG(*seed, uint64(n)))
					for ctx.Err() == nil {
						l := &life{t: t, ctx: ctx, rng: rng, open: kind.open, totals: &kind.totals, asStore: n%2 == 0}
						l.live(n >= kind.old)
					}
				})
				if !passed {
					cancel()
				}
			})
		}
	}
	all.Wait()
	for i := range engines {
		n := &engines[i].totals
		t.Logf("%s: %d lives, %d episodes, %d restarts, %d compactions, %d rounds of reads",
			engines[i].name, n.lives.Load(), n.episodes.Load(), n.restarts.Load(), n.compactions.Load(), n.reads.Load())
	}
}

// live runs episodes in a new directory: a few if young is set, and otherwise up to the end.
func (l *life) live(young bool) {
	l.dir, l.model = l.t.TempDir(), newModel()
	defer os.RemoveAll(l.dir)
	l.start()
	defer l.stop()
	l.totals.lives.Add(1)
	if young {
		l.deleteDuringLoad()
		l.readAll()
	}
	for n := 0; l.ctx.Err() == nil && (!young || n < 2); n++ {
		l.episode()
		l.totals.episodes.Add(1)
	}
	if !young {
		require.Positive(l.t, l.totals.compactions.Load()+l.engine.Stats().Compactions, "nothing has aged")
	}
	l.restart()
	l.readAll()
}
