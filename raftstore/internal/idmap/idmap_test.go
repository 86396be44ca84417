package idmap

import (
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMapAgreesWithAModel(t *testing.T) {
	var m Map[int]
	r, model := rand.New(rand.NewPCG(1, 1)), map[uint64]*int{}
	require.Nil(t, m.Load(1))
	m.CompareAndDelete(1, nil)
	for step := range 20_000 {
		id := 1 + uint64(step/20) + r.Uint64N(100) // ids come and go, as regions do
		switch r.IntN(4) {
		case 0:
			model[id] = new(step)
			m.Store(id, model[id])
		case 1:
			m.CompareAndDelete(id, new(step))
		default:
			old := 1 + uint64(step/20)
			m.CompareAndDelete(old, model[old])
			delete(model, old)
		}
		require.True(t, model[id] == m.Load(id), "step %d", step)
	}
	require.Nil(t, m.Load(0))
	require.Equal(t, model, maps.Collect(m.All()))
	require.LessOrEqual(t, len(*m.table.Load()), 1024, "deleted ids give their slots back")
}

func TestReadersNeverMissAnIDThatStays(t *testing.T) {
	var m Map[int]
	var done atomic.Bool
	var readers sync.WaitGroup
	stays := new(int)
	m.Store(1, stays)
	readers.Go(func() {
		for !done.Load() {
			if m.Load(1) != stays {
				t.Error("a reader has missed the id")
				return
			}
		}
	})
	for id := uint64(2); id < 20_000; id++ {
		m.Store(id, stays)
		if id%3 > 0 {
			m.CompareAndDelete(id, stays)
		}
	}
	done.Store(true)
	readers.Wait()
}
