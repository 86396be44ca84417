package replicated_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend/backendtest"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The trace of a request reaches the store with its reads and writes, and the request then
// executes again.
func TestTracesReachTheStore(t *testing.T) {
	store := start(t, raftstore.Options{Engine: memdb.New(memdb.Options{})}, 0).store(1) // no lease
	kv := raw.New(replicated.New(store, env.Real()), raw.Options{})
	ref, entry := region.Ref{Region: 1, Epoch: region.EpochOf(backendtest.Region())}, raw.Entry{Key: []byte("k"), Value: []byte("v")}
	for name, c := range map[string]struct {
		do     func(*phase.Trace) error
		passes []phase.Phase
		endsIn phase.Phase
	}{
		"write": {func(trace *phase.Trace) error {
			return kv.Write(trace, ref, raw.Write{Entries: []raw.Entry{entry}})
		}, []phase.Phase{phase.Raft, phase.Apply}, phase.Execute},
		"group of writes": {func(trace *phase.Trace) error {
			joined, done := kv.Join(), make(chan error, 1)
			require.NoError(t, joined.Add("", entry))
			joined.Submit(trace, ref, func(err error) { done <- err })
			return <-done
		}, []phase.Phase{phase.Raft, phase.Apply}, phase.Worker},
		"read": {func(trace *phase.Trace) error {
			view, err := kv.View(trace, ref)
			if err == nil {
				view.Close()
			}
			return err
		}, []phase.Phase{phase.ReadIndex}, phase.Execute},
	} {
		arrival, trace := phase.Arrive(), &phase.Trace{Context: t.Context()}
		trace.Begin(&arrival)
		require.NoError(t, c.do(trace), name)
		spent, _ := trace.Read()
		for _, p := range c.passes {
			require.Positive(t, spent[p], "%s: %s", name, phase.Names[p])
		}
		later := spent
		for later == spent {
			later, _ = trace.Read()
		}
		require.Greater(t, later[c.endsIn], spent[c.endsIn], name)
	}
}
