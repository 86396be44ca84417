package backlog

import (
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

// Whatever the tasks are, each region's steps come out once and in order, and only steps that can
// wait are held back.
func TestRegionsKeepTheirOrder(t *testing.T) {
	const regions = 5
	var b Backlog
	var given, due, seen [regions]uint64 // steps of each region
	r := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		var tasks []apply.Task
		for range r.IntN(6) {
			id, kind := r.Uint64N(regions), r.IntN(10)
			switch kind {
			case 0:
				tasks = append(tasks, &apply.Hurry{Region: id})
			case 1:
				given[id]++
				tasks = append(tasks, &apply.Capture{Region: id, Bytes: given[id]})
			default:
				given[id]++
				tasks = append(tasks, &apply.Entries{Region: id, Entries: []*eraftpb.Entry{{Index: given[id]}}, CanWait: kind > 2})
			}
			if kind <= 2 {
				due[id] = given[id]
			}
		}
		flush := r.IntN(20) == 0
		if flush {
			due = given
		}
		for _, task := range b.Pass(tasks, flush) {
			id := task.RegionID()
			if capture, ok := task.(*apply.Capture); ok {
				seen[id]++
				require.Equal(t, seen[id], capture.Bytes)
				continue
			}
			for _, e := range task.(*apply.Entries).Entries {
				seen[id]++
				require.Equal(t, seen[id], e.Index)
			}
		}
		require.Equal(t, due, seen)
	}
}

func TestAFullBacklogIsFlushed(t *testing.T) {
	var b Backlog
	log := []*eraftpb.Entry{{Data: make([]byte, maxBytes/2)}, nil}
	half := func() []apply.Task { return []apply.Task{&apply.Entries{Region: 1, Entries: log[:1], CanWait: true}} }
	for range 2 {
		require.Empty(t, b.Pass(half(), false))
		due := b.Pass(half(), false)
		require.Len(t, due, 1)
		require.Len(t, due[0].(*apply.Entries).Entries, 2)
	}
	require.Nil(t, log[1], "the array of the log is not written to")
}
