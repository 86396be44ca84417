package storage_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

var seed = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of the random operations")

// TestConformance holds every KV against the same promises.
func TestConformance(t *testing.T) {
	for name, open := range map[string]func(*testing.T) storage.KV{
		"memory": func(*testing.T) storage.KV { return storage.NewMemory() },
		"etcd":   openEtcd,
	} {
		t.Run(name, func(t *testing.T) {
			kv := open(t)
			for _, c := range []struct {
				claim string
				test  func(*testing.T, storage.KV)
			}{
				{"an absent key is nil", absentKeyIsNil},
				{"conditions decide over the whole", conditionsDecide},
				{"a lost guard is told from a conflict", guardIsTold},
				{"too large is refused", tooLargeIsRefused},
				{"ranges are ordered and limited", rangesAreOrdered},
				{"scan sees every page", scanSeesEveryPage},
				{"the end of a lease takes its keys", leaseTakesKeys},
				{"a change wakes who awaits it", changeWakes},
				{"an ended context ends the call", contextEnds},
				{"a bound only grows", boundOnlyGrows},
				{"random operations match a map", randomMatchesMap},
			} {
				t.Run(c.claim, func(t *testing.T) { c.test(t, kv) })
			}
		})
	}
}

func openEtcd(t *testing.T) storage.KV {
	cfg := embed.NewConfig()
	cfg.Dir = t.TempDir()
	cfg.TickMs, cfg.ElectionMs = 10, 50
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	cfg.ListenClientUrls, cfg.ListenPeerUrls = nil, nil
	cfg.AdvertiseClientUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:2379"}}
	e, err := embed.StartEtcd(cfg)
	require.NoError(t, err)
	t.Cleanup(e.Close)
	select {
	case <-e.Server.ReadyNotify():
	case <-time.After(10 * time.Second):
		t.Fatal("etcd does not get ready")
	}
	return storage.NewEtcd(v3client.New(e.Server))
}

func commit(t *testing.T, kv storage.KV, ops ...storage.Op) int64 {
	t.Helper()
	revision, err := kv.Commit(t.Context(), storage.Txn{Then: ops})
	require.NoError(t, err)
	return revision
}

func get(t *testing.T, kv storage.KV, key string) *storage.Item {
	t.Helper()
	item, err := kv.Get(t.Context(), key)
	require.NoError(t, err)
	return item
}

func absentKeyIsNil(t *testing.T, kv storage.KV) {
	require.Nil(t, get(t, kv, "absent/a"))
	revision := commit(t, kv, storage.Put("absent/a", []byte("1")))
	require.Equal(t, &storage.Item{Key: "absent/a", Value: []byte("1"), Revision: revision}, get(t, kv, "absent/a"))
	commit(t, kv, storage.Delete("absent/a"), storage.Delete("absent/never"))
	require.Nil(t, get(t, kv, "absent/a"))
}

func conditionsDecide(t *testing.T, kv storage.KV) {
	revision := commit(t, kv, storage.Put("cond/a", []byte("1")))
	for _, bad := range [][]storage.Cond{
		{{Key: "cond/a"}},
		{{Key: "cond/b", Revision: revision}},
		{{Key: "cond/b"}, {Key: "cond/a", Revision: revision + 100}},
	} {
		_, err := kv.Commit(t.Context(), storage.Txn{If: bad, Then: []storage.Op{storage.Put("cond/b", nil), storage.Delete("cond/a")}})
		require.ErrorIs(t, err, storage.ErrConflict)
	}
	require.NotNil(t, get(t, kv, "cond/a"))
	require.Nil(t, get(t, kv, "cond/b"))
	now, err := kv.Commit(t.Context(), storage.Txn{
		If:   []storage.Cond{{Key: "cond/a", Revision: revision}, {Key: "cond/b"}},
		Then: []storage.Op{storage.Put("cond/b", []byte("2")), storage.Delete("cond/a")},
	})
	require.NoError(t, err)
	require.Nil(t, get(t, kv, "cond/a"))
	require.Equal(t, now, get(t, kv, "cond/b").Revision)
}

func guardIsTold(t *testing.T, kv storage.KV) {
	revision := commit(t, kv, storage.Put("guard/leader", []byte("me")))
	mine := storage.Guarded(kv, storage.Cond{Key: "guard/leader", Revision: revision})
	commit(t, mine, storage.Put("guard/a", nil))
	_, err := mine.Commit(t.Context(), storage.Txn{If: []storage.Cond{{Key: "guard/a"}}})
	require.ErrorIs(t, err, storage.ErrConflict)

	commit(t, kv, storage.Put("guard/leader", []byte("me"))) // the same words, another term
	for _, conds := range [][]storage.Cond{nil, {{Key: "guard/a"}}} {
		_, err = mine.Commit(t.Context(), storage.Txn{If: conds, Then: []storage.Op{storage.Delete("guard/a")}})
		require.ErrorIs(t, err, storage.ErrGuardLost)
	}
	commit(t, kv, storage.Delete("guard/leader"))
	_, err = mine.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Delete("guard/a")}})
	require.ErrorIs(t, err, storage.ErrGuardLost)
	require.NotNil(t, get(t, kv, "guard/a"))
}

func tooLargeIsRefused(t *testing.T, kv storage.KV) {
	var ops []storage.Op
	for i := range storage.MaxTxnOps {
		ops = append(ops, storage.Put(fmt.Sprintf("large/%d", i), nil))
	}
	commit(t, kv, ops...)
	_, err := kv.Commit(t.Context(), storage.Txn{Then: append(ops, storage.Put("large/more", nil))})
	require.ErrorIs(t, err, storage.ErrTooManyOps)
	require.Nil(t, get(t, kv, "large/more"))
}

func rangesAreOrdered(t *testing.T, kv storage.KV) {
	commit(t, kv, storage.Put("range/c", nil), storage.Put("range/a", nil), storage.Put("range/b", nil), storage.Put("rangf", nil))
	keys := func(from, to string, limit int) (found []string) {
		items, err := kv.Range(t.Context(), from, to, limit)
		require.NoError(t, err)
		for _, it := range items {
			found = append(found, it.Key)
		}
		return found
	}
	require.Equal(t, []string{"range/a", "range/b", "range/c"}, keys("range/", "range0", 0))
	require.Equal(t, []string{"range/a", "range/b"}, keys("range/", "range0", 2))
	require.Equal(t, []string{"range/b"}, keys("range/b", "range/c", 0))
	require.Empty(t, keys("range/d", "range/e", 0))
}

func scanSeesEveryPage(t *testing.T, kv storage.KV) {
	const n = 2050 // more than two pages
	for at := 0; at < n; {
		var ops []storage.Op
		for ; at < n && len(ops) < storage.MaxTxnOps; at++ {
			ops = append(ops, storage.Put(fmt.Sprintf("scan/%06d", at), nil))
		}
		commit(t, kv, ops...)
	}
	seen := 0
	require.NoError(t, storage.Scan(t.Context(), kv, "scan/", func(it storage.Item) error {
		require.Equal(t, fmt.Sprintf("scan/%06d", seen), it.Key)
		seen++
		return nil
	}))
	require.Equal(t, n, seen)
}

func leaseTakesKeys(t *testing.T, kv storage.KV) {
	lease, err := kv.Grant(t.Context(), time.Minute)
	require.NoError(t, err)
	commit(t, kv, storage.Op{Key: "lease/a", Lease: lease.ID()}, storage.Put("lease/b", nil))
	require.NoError(t, lease.Renew(t.Context()))
	require.NoError(t, lease.Revoke(t.Context()))
	require.Nil(t, get(t, kv, "lease/a"))
	require.NotNil(t, get(t, kv, "lease/b"))
	require.ErrorIs(t, lease.Renew(t.Context()), storage.ErrLeaseGone)
	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{{Key: "lease/c", Lease: lease.ID()}}})
	require.ErrorIs(t, err, storage.ErrLeaseGone)
	require.NoError(t, lease.Revoke(t.Context()), "what is gone may be revoked")

	other, err := kv.Grant(t.Context(), time.Minute)
	require.NoError(t, err)
	commit(t, kv, storage.Op{Key: "lease/d", Lease: other.ID()})
	commit(t, kv, storage.Put("lease/d", []byte("taken over")))
	require.NoError(t, other.Revoke(t.Context()))
	require.NotNil(t, get(t, kv, "lease/d"), "a key that was written without the lease outlives it")
}

func changeWakes(t *testing.T, kv storage.KV) {
	revision := commit(t, kv, storage.Put("await/a", nil))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	await := func(key string, revision int64) <-chan int64 {
		changed := make(chan int64, 1)
		go func() {
			now, err := kv.AwaitChange(ctx, key, revision)
			assert.NoError(t, err)
			changed <- now
		}()
		return changed
	}
	require.Equal(t, revision, <-await("await/a", revision-1), "it is not there already")
	require.Zero(t, <-await("await/none", revision))

	changed := await("await/a", revision)
	commit(t, kv, storage.Put("await/b", nil))
	revision = commit(t, kv, storage.Put("await/a", nil))
	require.Equal(t, revision, <-changed)

	changed = await("await/a", revision)
	commit(t, kv, storage.Delete("await/a"))
	require.Zero(t, <-changed)
}

func contextEnds(t *testing.T, kv storage.KV) {
	revision := commit(t, kv, storage.Put("ctx/a", nil))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := kv.AwaitChange(ctx, "ctx/a", revision)
		ended <- err
	}()
	cancel()
	require.Error(t, <-ended)
	_, err := kv.Get(ctx, "ctx/a")
	require.Error(t, err)
	_, err = kv.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Delete("ctx/a")}})
	require.Error(t, err)
	_, err = kv.Grant(ctx, time.Minute)
	require.Error(t, err)
}

func boundOnlyGrows(t *testing.T, kv storage.KV) {
	b, err := storage.OpenBound(t.Context(), kv, "bound")
	require.NoError(t, err)
	require.Zero(t, b.Value())
	require.NoError(t, b.Raise(t.Context(), 10))
	require.NoError(t, b.Raise(t.Context(), 5))

	// A write of ours that was given up arrives after all.
	commit(t, kv, storage.Put("bound", storage.EncodeNumber(20)))
	require.NoError(t, b.Raise(t.Context(), 15))
	require.Equal(t, uint64(20), b.Value(), "it is not lowered")
	require.NoError(t, b.Raise(t.Context(), 30))
	again, err := storage.OpenBound(t.Context(), kv, "bound")
	require.NoError(t, err)
	require.Equal(t, uint64(30), again.Value())

	commit(t, kv, storage.Put("bound", []byte("text")))
	_, err = storage.OpenBound(t.Context(), kv, "bound")
	require.ErrorAs(t, err, new(*storage.Corrupt))
}

func randomMatchesMap(t *testing.T, kv storage.KV) {
	t.Logf("seed %d", *seed)
	rng := rand.New(rand.NewPCG(*seed, 0))
	model := make(map[string]storage.Item)
	key := func() string { return fmt.Sprintf("model/%d", rng.IntN(8)) }
	for range 150 {
		txn, used, holds := storage.Txn{}, map[string]bool{}, true
		for range rng.IntN(2) {
			c := storage.Cond{Key: key()}
			if rng.IntN(3) > 0 {
				c.Revision = model[c.Key].Revision
			}
			holds = holds && model[c.Key].Revision == c.Revision
			txn.If = append(txn.If, c)
		}
		for range 1 + rng.IntN(3) {
			k := key()
			if used[k] {
				continue
			}
			used[k] = true
			op := storage.Op{Key: k, Value: []byte{byte(rng.IntN(256))}, Delete: rng.IntN(3) == 0}
			txn.Then = append(txn.Then, op)
		}
		revision, err := kv.Commit(t.Context(), txn)
		if !holds {
			require.ErrorIs(t, err, storage.ErrConflict)
			continue
		}
		require.NoError(t, err)
		for _, op := range txn.Then {
			delete(model, op.Key)
			if !op.Delete {
				model[op.Key] = storage.Item{Key: op.Key, Value: op.Value, Revision: revision}
			}
		}
	}
	items, err := kv.Range(t.Context(), "model/", "model0", 0)
	require.NoError(t, err)
	var want []storage.Item
	for _, k := range slices.Sorted(maps.Keys(model)) {
		want = append(want, model[k])
	}
	require.Equal(t, want, items)
}
