package txn_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// leading is the engine of a leader whose writes reach only a follower, so that it can lead again.
type leading struct {
	engine.Engine
	follower engine.Engine
}

func (l leading) Write(b *engine.Batch) (uint64, error) { return l.follower.Write(b) }

// DeleteRange deletes nothing, as if new versions had been committed right after it.
func (l leading) DeleteRange(engine.CF, []byte, []byte) (uint64, error) { return l.LastSeq(), nil }

// underDamage writes batches to a leader on Badger, each to a table. It changes bytes
// all over the first table, one at a time, and calls check with the leader and a healthy follower. It
// returns how often check has reported an error.
func underDamage(t *testing.T, batches []*engine.Batch, check func(leader *txn.KV, follower engine.Engine) error) (refused int) {
	dir := t.TempDir()
	leader, err := badgerdb.Open(dir, badgerdb.Options{})
	require.NoError(t, err)
	write := func(e engine.Engine) {
		for i, b := range batches {
			_, err := e.Write(b)
			require.NoError(t, err)
			if i == 0 {
				require.NoError(t, e.Flush(t.Context()))
			}
		}
	}
	write(leader)
	require.NoError(t, leader.Close())
	leader, err = badgerdb.Open(dir, badgerdb.Options{ReadOnly: true}) // so that no damage ends it
	require.NoError(t, err)
	defer func() { require.NoError(t, leader.Close()) }()
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, tables, len(batches))
	sound, err := os.ReadFile(tables[0])
	require.NoError(t, err)
	table, err := os.OpenFile(tables[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	defer table.Close()
	for at := 0; at < len(sound)*8/10; at += 389 { // the rest is the index
		_, err := table.WriteAt([]byte{sound[at] ^ 1<<(at%8)}, int64(at))
		require.NoError(t, err)
		follower := memdb.New(memdb.Options{})
		write(follower)
		if check(over(leading{leader, follower}), follower) != nil {
			refused++
		}
		_, err = table.WriteAt(sound[at:at+1], int64(at))
		require.NoError(t, err)
	}
	return refused
}

var wholeRegion = &metapb.Region{Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 1, StoreId: 1}}}

func over(e engine.Engine) *txn.KV {
	return txn.New(local.New(e, wholeRegion, 1), txn.Options{Locks: memlock.NewTable(0)})
}

const damagedKeys = 400

func commitAll(lock mvcc.Lock) *engine.Batch {
	var w mvcc.Writes
	for i := range damagedKeys {
		w.CommitUnlocked(mvcc.EncodeKey(fmt.Appendf(nil, "key%05d", i)), lock, mvcc.Front{}, lock.Start+1)
	}
	return &w.Batch
}

func readAll(t *testing.T, e engine.Engine) int {
	rows, err := over(e).Scan(t.Context(), refOf(wholeRegion), txn.Read{At: percolator.Newest}, txn.Scan{Limit: damagedKeys})
	require.NoError(t, err)
	return len(rows)
}

func TestCollectionOnADamagedLeaderBringsNoKeyBack(t *testing.T) {
	batches := []*engine.Batch{
		commitAll(mvcc.Lock{Kind: mvcc.Put, Start: 10, Value: make([]byte, 100)}),
		commitAll(mvcc.Lock{Kind: mvcc.Delete, Start: 20}),
	}
	refused := underDamage(t, batches, func(leader *txn.KV, follower engine.Engine) error {
		_, err := leader.Collect(context.Background(), refOf(wholeRegion), 30, txn.CollectOptions{})
		require.Zero(t, readAll(t, follower), "deleted keys are back")
		return err
	})
	require.Positive(t, refused)
}

func TestRangeDeletionOnADamagedLeaderLeavesNoVersionWithoutItsValue(t *testing.T) {
	values := commitAll(mvcc.Lock{Kind: mvcc.Put, Start: 10, Value: make([]byte, 2000)})
	refused := underDamage(t, []*engine.Batch{values}, func(leader *txn.KV, follower engine.Engine) error {
		err := leader.DeleteRange(context.Background(), refOf(wholeRegion), nil, nil)
		require.Equal(t, damagedKeys, readAll(t, follower))
		return err
	})
	require.Positive(t, refused)
}

// The scheduler ends the locks of dead clients by these answers. If a hidden commit counted as a
// rollback, the healthy replicas would lose the other keys of that transaction.
func TestADamagedLeaderTakesNoCommitForARollback(t *testing.T) {
	for name, commitOf := range map[string]func(leader *txn.KV, key []byte) (uint64, error){
		"primary key": func(leader *txn.KV, key []byte) (uint64, error) {
			s, err := leader.CheckStatus(t.Context(), refOf(wholeRegion), percolator.CheckStatus{Primary: key, Start: 10, Now: 20, RollbackIfNotExist: true})
			return s.Commit, err
		},
		"secondary key": func(leader *txn.KV, key []byte) (uint64, error) {
			s, err := leader.CheckSecondaries(t.Context(), refOf(wholeRegion), 10, [][]byte{key})
			return s.Commit, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			commits := commitAll(mvcc.Lock{Kind: mvcc.Delete, Start: 10})
			refused := underDamage(t, []*engine.Batch{commits}, func(leader *txn.KV, _ engine.Engine) error {
				for i := range damagedKeys {
					commit, err := commitOf(leader, fmt.Appendf(nil, "key%05d", i))
					if err != nil {
						return err
					}
					require.NotZero(t, commit, "key %d counts as rolled back", i)
				}
				return nil
			})
			require.Positive(t, refused)
		})
	}
}
