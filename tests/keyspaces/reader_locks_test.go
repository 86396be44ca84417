package keyspaces

import (
	"math"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// readerStory has the user viewer, who may only read the keyspace orders.
type readerStory struct {
	*backupStory
	viewer *rig.Router
}

func startReaderStory(t *testing.T) *readerStory {
	s := startBackupStory(t, 1)
	s.AddCertificate("viewer", authority.Client)
	grant := accessadmin.Grant{User: "viewer", Keyspace: "orders", Right: "read"}
	s.confirmed(s.access.Grant(s.ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}}))
	return &readerStory{s, s.As("viewer").Router()}
}

// ask sends a request of the viewer as a unary call, and returns the response as text.
func (s *readerStory) ask(key string, request any) string {
	return sendToLeader(s.viewer, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
		switch r := request.(type) {
		case *kvrpcpb.CheckTxnStatusRequest:
			r.Context = to
			return store.KvCheckTxnStatus(s.ctx, r)
		case *kvrpcpb.CleanupRequest:
			r.Context = to
			return store.KvCleanup(s.ctx, r)
		case *kvrpcpb.CheckSecondaryLocksRequest:
			r.Context = to
			return store.KvCheckSecondaryLocks(s.ctx, r)
		case *kvrpcpb.ResolveLockRequest:
			r.Context = to
			return store.KvResolveLock(s.ctx, r)
		case *kvrpcpb.PessimisticRollbackRequest:
			r.Context = to
			return store.KVPessimisticRollback(s.ctx, r)
		}
		panic("unknown request")
	})
}

func (s *readerStory) history(key string) client.History {
	h, err := s.kv.History(s.ctx, []byte(key))
	require.NoError(s.t, err)
	return h
}

// claims returns all that a reader can claim about a transaction on a key.
func (s *readerStory) claims(start uint64, key []byte) []any {
	now := s.now()
	all := []any{&kvrpcpb.CheckSecondaryLocksRequest{StartVersion: start, Keys: [][]byte{key}}}
	for _, current := range []uint64{0, now, math.MaxUint64 - 1, math.MaxUint64} {
		all = append(all, &kvrpcpb.CleanupRequest{StartVersion: start, Key: key, CurrentTs: current})
		for flags := range 1 << 4 {
			all = append(all, &kvrpcpb.CheckTxnStatusRequest{
				PrimaryKey: key, LockTs: start, CallerStartTs: now, CurrentTs: current,
				RollbackIfNotExist: flags&1 != 0, ForceSyncCommit: flags&2 != 0,
				VerifyIsPrimary: flags&4 != 0, ResolvingPessimisticLock: flags&8 != 0,
			})
		}
	}

	for _, keys := range [][][]byte{nil, {key}} {
		all = append(all, &kvrpcpb.PessimisticRollbackRequest{StartVersion: start, ForUpdateTs: math.MaxUint64, Keys: keys})
		for _, commit := range []uint64{0, s.now()} {
			all = append(all,
				&kvrpcpb.ResolveLockRequest{StartVersion: start, CommitVersion: commit, Keys: keys},
				&kvrpcpb.ResolveLockRequest{TxnInfos: []*kvrpcpb.TxnInfo{{Txn: start, Status: commit}}, Keys: keys})
		}
	}
	return all
}

// The table of package kv/server shows that a reader's commands in a stream write nothing either.
func TestReaderDecidesNoLiveTransaction(t *testing.T) {
	s, p := startReaderStory(t), inOrders
	live, async, early := s.minuteAgo(), s.minuteAgo(), s.minuteAgo()
	s.prewrite(live, time.Hour, p+"primary", p+"primary")
	s.prewrite(live, time.Second, p+"primary", p+"secondary") // heartbeats extend only the primary lock
	s.lockPessimistically(live, time.Second, p+"primary", p+"pessimistic")
	s.prewriteAsync(async, time.Hour, p+"async, delayed", p+"async")
	s.prewrite(early, time.Hour, p+"delayed", p+"early")

	for key, start := range map[string]uint64{
		"primary": live, "secondary": live, "pessimistic": live, "not yet written": live,
		"async": async, "async, delayed": async, "early": early, "delayed": early, "no locks yet": s.minuteAgo(),
	} {
		before := s.history(p + key)
		for _, claim := range s.claims(start, []byte(p+key)) {
			s.ask(p+key, claim)
			require.Equal(t, before, s.history(p+key), "%T %[1]v", claim)
		}
	}

	// The viewer must not take a transaction for rolled back that can still commit.
	status := s.ask(p+"delayed", &kvrpcpb.CheckTxnStatusRequest{
		PrimaryKey: []byte(p + "delayed"), LockTs: early, CallerStartTs: s.now(), CurrentTs: s.now(), RollbackIfNotExist: true,
	})
	require.Regexp(t, "^lock_ttl:.*MinCommitTSPushed lock_info", status)
	secondaries := &kvrpcpb.CheckSecondaryLocksRequest{StartVersion: async, Keys: [][]byte{[]byte(p + "async, delayed")}}
	require.Contains(t, s.ask(p+"async, delayed", secondaries), "txn_not_found")

	_, err := s.As("viewer").KV(client.Options{Keyspace: "orders"}).Internal().ForceEnd(s.ctx, client.Timestamp(live), "")
	require.ErrorIs(t, err, client.ErrPermissionDenied)

	s.prewrite(early, time.Hour, p+"delayed", p+"delayed")
	s.commit(early, p+"delayed", p+"early")
	s.commit(live, p+"primary", p+"secondary")
}

func TestReaderGetsTheTrueOutcomeWhateverItClaims(t *testing.T) {
	s, p := startReaderStory(t), inOrders
	for name, claim := range map[string]func(start uint64, key []byte) any{
		"rollback": func(start uint64, _ []byte) any { return &kvrpcpb.ResolveLockRequest{StartVersion: start} },
		"commit": func(start uint64, key []byte) any {
			return &kvrpcpb.ResolveLockRequest{StartVersion: start, CommitVersion: start + 1, Keys: [][]byte{key}}
		},
		"cleanup": func(start uint64, key []byte) any { return &kvrpcpb.CleanupRequest{StartVersion: start, Key: key} },
		"status": func(start uint64, key []byte) any {
			return &kvrpcpb.CheckTxnStatusRequest{LockTs: start, PrimaryKey: key, CurrentTs: math.MaxUint64, ForceSyncCommit: true}
		},
	} {
		for _, effect := range []client.Effect{client.EffectPut, client.EffectRollback} {
			start, primary := s.minuteAgo(), p+name+string(effect)
			secondary := primary + "2"
			s.prewrite(start, time.Second, primary, primary, secondary)
			if effect == client.EffectPut {
				s.commit(start, primary)
			}

			require.NotContains(t, s.ask(secondary, claim(start, []byte(secondary))), "error", name)
			require.Equal(t, s.history(primary), s.history(secondary), name)
			require.Equal(t, effect, s.history(secondary).Records[0].Effect, name)
		}
	}
}

func TestReaderGetsPastDeadClients(t *testing.T) {
	s, p := startReaderStory(t), inOrders
	viewer := s.As("viewer").KV(client.Options{Keyspace: "orders"})
	committed, found := s.abandonTransactions(p+"dead/"), 0
	require.NoError(t, viewer.View(s.ctx, func(tx *client.Tx) error {
		for _, err := range tx.Range(s.ctx, client.Scan{From: []byte("dead/"), To: []byte("dead0")}) {
			require.NoError(t, err)
			found++
		}
		return nil
	}))
	require.Equal(t, committed, found)

	// client-rust passes no lock, so the store must find and end one whose primary key has none.
	for _, key := range []string{p + "a", p + "z"} {
		start := s.minuteAgo()
		s.prewrite(start, time.Second, p+"missing", key)
		wait.Until(t, "the transaction is rolled back", func() bool {
			return s.ask(p+"missing", &kvrpcpb.CheckTxnStatusRequest{
				PrimaryKey: []byte(p + "missing"), LockTs: start, CurrentTs: s.now(), RollbackIfNotExist: true,
			}) == ""
		})
	}

	start := s.minuteAgo()
	s.prewriteAsync(start, time.Second, p+"async2", p+"async")
	require.Empty(t, s.ask(p+"async2", &kvrpcpb.CheckSecondaryLocksRequest{StartVersion: start, Keys: [][]byte{[]byte(p + "async2")}}))
	require.Nil(t, s.history(p+"async").Lock)
}
