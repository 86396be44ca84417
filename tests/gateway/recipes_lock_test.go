package gateway

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func (a *app) acquire(owner, ttl int) document {
	return a.txn(`{"conditions": [{"key": "lock", "exists": false}],
		"success": [{"op": "put", "key": "lock", "value": "%d", "ttl_seconds": %d}],
		"failure": [{"op": "get", "key": "lock"}]}`, owner, ttl)
}

func (a *app) renew(owner, ttl int) document {
	return a.txn(`{"conditions": [{"key": "lock", "value": "%d"}],
		"success": [{"op": "put", "key": "lock", "value": "%[1]d", "ttl_seconds": %d}]}`, owner, ttl)
}

func (a *app) guarded(owner int, operation string) document {
	return a.txn(`{"conditions": [{"key": "lock", "value": "%d"}], "success": [%s]}`, owner, operation)
}

func TestRecipeElectionHasOneLeaderAndRisingTokens(t *testing.T) {
	a := startApp(t)
	var leaders atomic.Int32
	var token atomic.Uint64
	a.workers(5, func(id int) {
		attempt := a.acquire(id, 3600)
		for !attempt.Succeeded {
			for e := range a.watch("key=lock&since=" + attempt.Position) {
				if e.Event == "delete" || e.Event == "reset" {
					break
				}
			}
			attempt = a.acquire(id, 3600)
		}

		require.EqualValues(t, 1, leaders.Add(1))
		require.Greater(t, attempt.Commit, token.Swap(attempt.Commit))
		require.Equal(t, strconv.Itoa(id), a.send("GET", "/v1/kv/lock", ""))
		leaders.Add(-1)
		require.True(t, a.guarded(id, `{"op": "delete", "key": "lock"}`).Succeeded)
	})()
}

func TestRecipeLockIsRenewedAndExpiresUnderGuardedWrites(t *testing.T) {
	a := startApp(t)
	require.True(t, a.acquire(1, 3600).Succeeded)
	events := a.watch("key=lock")
	var lastWrites [8]uint64
	done := a.workers(len(lastWrites), func(id int) {
		write := `{"op": "put", "key": "report/` + strconv.Itoa(id) + `", "value": ""}`
		for r := a.guarded(1, write); r.Succeeded; r = a.guarded(1, write) {
			lastWrites[id] = r.Commit
		}
	})

	for range 10 {
		require.True(t, a.renew(1, 3600).Succeeded)
	}
	sent := time.Now()
	require.True(t, a.renew(1, 1).Succeeded)
	expiry := firstEvent("delete", events)
	require.GreaterOrEqual(t, time.Since(sent), time.Second)

	done()
	for _, commit := range lastWrites {
		require.Less(t, commit, expiry.Commit)
	}
	require.False(t, a.renew(1, 3600).Succeeded)
}

// A store serves its queue in order, so a request that waits there cannot starve.
func TestRecipeRenewalAndGuardedWriteQueueForTheLock(t *testing.T) {
	a := startApp(t)
	ctx, kv := rpcContext(t), a.cluster.Client()
	require.True(t, a.acquire(1, 3600).Succeeded)
	tx, err := kv.BeginWith(ctx, client.TxOptions{Pessimistic: true})
	require.NoError(t, err)
	_, _, err = tx.GetForUpdate(ctx, []byte("lock"))
	require.NoError(t, err)

	renewed := a.workers(1, func(int) { require.False(t, a.renew(1, 3600).Succeeded) })
	written := a.workers(1, func(int) {
		require.False(t, a.guarded(1, `{"op": "put", "key": "report", "value": ""}`).Succeeded)
	})
	wait.Until(t, "both requests wait", func() bool {
		waits, err := kv.LockWaits(ctx)
		return err == nil && len(waits) == 2
	})

	require.NoError(t, tx.Delete([]byte("lock")))
	require.NoError(t, tx.Commit(ctx))
	renewed()
	written()
}

func TestRecipeClaimOfADeadWorkerExpires(t *testing.T) {
	a := startApp(t)
	const claim = `{"conditions": [{"key": "job", "exists": true}, {"key": "claim", "exists": false}],
		"success": [{"op": "put", "key": "claim", "value": "%d", "ttl_seconds": %d}]}`
	const finish = `{"conditions": [{"key": "claim", "value": "%d"}],
		"success": [{"op": "delete", "key": "job"}, {"op": "delete", "key": "claim"},
			{"op": "increment", "key": "finished"}]}`
	const dead = 99
	a.send("PUT", "/v1/kv/job", "resize")
	require.True(t, a.txn(claim, dead, 1).Succeeded)

	a.workers(4, func(id int) {
		wait.Until(t, "the job is finished", func() bool {
			if a.txn(claim, id, 3600).Succeeded {
				require.False(t, a.txn(finish, dead).Succeeded)
				require.True(t, a.txn(finish, id).Succeeded)
			}
			return len(a.scan("job").Pairs) == 0
		})
	})()
	require.Equal(t, "1", a.send("GET", "/v1/kv/finished", ""))
}
