package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// A client that knows its regions queues all requests of a commit at once. Whatever happens to them,
// the result must be true of all keys, and no lock may remain. The simulation does not take this path.
func TestQueuedCommitsAreAtomicUnderFaults(t *testing.T) {
	t.Parallel()
	for seed := range uint64(120) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { commitUnderFaults(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func commitUnderFaults(t *testing.T, r *rand.Rand) {
	ctx, f := withTimeout(t), newFake(t, 2, encoded("h"), encoded("p"))
	c := f.client(client.Options{Protocol: protocols[r.IntN(len(protocols))], Patience: 50 * time.Millisecond})
	keys := []string{"a", "c", "i", "k", "q", "s"}[:2+r.IntN(5)]
	require.NoError(t, begin(ctx, t, c, keys...).Commit(ctx))
	f.awaitNoLocks(ctx)

	tx, conflicts := begin(ctx, t, c, keys...), r.IntN(4) == 0
	if conflicts {
		require.NoError(t, begin(ctx, t, c, keys[r.IntN(len(keys))]).Commit(ctx))
	}

	calling, leave := context.WithCancel(ctx)
	defer leave()
	splits := []string{"b", "j", "r"}
	f.setHooks(func(any) *errorpb.Error {
		switch fault := r.IntN(12); {
		case fault == 0:
			return &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}}
		case fault == 1:
			f.leaders[f.regions[r.IntN(len(f.regions))].Id] = 1 + r.Uint64N(2)
		case fault == 2 && len(splits) > 0:
			f.cut(encoded(splits[0]))
			splits = splits[1:]
		case fault == 3:
			leave()
		}
		return nil
	}, func(any) (swallow bool) { return r.IntN(20) == 0 })

	err := tx.Commit(calling)
	commit := tx.CommitTS()
	if client.IsOutcomeUnknown(err) {
		commit, err = c.Settle(ctx, err)
		require.NoError(t, err)
	}

	if conflicts {
		require.Zero(t, commit)
	} else if calling.Err() == nil {
		require.NoError(t, err)
	}
	f.requireOutcome(ctx, t, tx.StartTS(), commit, keys...)
}

// The conflict in one region is reported while another region is silent.
func TestAQueuedCommitEndsWithItsFirstConflict(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 2, encoded("m"))
	c := f.client(client.Options{Patience: time.Hour})
	require.NoError(t, begin(ctx, t, c, "a", "z").Commit(ctx))
	f.awaitNoLocks(ctx)

	tx := begin(ctx, t, c, "a", "z")
	require.NoError(t, begin(ctx, t, c, "z").Commit(ctx))
	f.setHooks(nil, func(command any) (swallow bool) {
		prewrite, is := command.(*kvrpcpb.PrewriteRequest)
		return is && string(prewrite.Mutations[0].Key) == "a"
	})

	require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
	f.requireOutcome(ctx, t, tx.StartTS(), 0, "a", "z")
}
