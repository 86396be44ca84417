package undo

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// startWrongKeys returns a rig with twelve keys to undo. Like the command's, its client is one that the
// stores of a demoted cluster accept.
func startWrongKeys(t *testing.T) *rig {
	r := start(t, false)
	r.set("old", "a")
	r.mark()
	for i := range 12 {
		r.set("wrong", fmt.Sprint("key", i))
	}

	r.KV = must(client.Dial(r.ctx, []string{r.servers.Endpoint()}, nil, client.Options{Keyspace: "app", AllKeyspaces: true}))
	t.Cleanup(r.KV.Close)
	return r
}

func TestADemotionDuringTheQuestionPreventsAnUndo(t *testing.T) {
	r := startWrongKeys(t)
	require.ErrorIs(t, errorOf(r.undo(attempt{afterPreview: r.demote})), command.ErrNotServing)
	require.Len(t, must(r.read()), 13)
	require.ErrorIs(t, errorOf(Open(r.ctx, r.Cluster, r.o)), command.ErrNotServing)
}

func TestADemotionStopsARunningUndo(t *testing.T) {
	r := startWrongKeys(t)
	j := must(Open(r.ctx, r.Cluster, r.o))
	defer j.Close(r.ctx)
	must(j.Preview(r.ctx, func(Action, []byte) {}))

	j.batchKeys = 4
	j.o.Progress = func(p backup.Progress) {
		if p.Keys == 1 {
			r.demote()
		}
	}
	require.ErrorContains(t, errorOf(j.Apply(r.ctx, func([]byte) {})), "is demoted")
	require.Len(t, must(r.read()), 13)
}
