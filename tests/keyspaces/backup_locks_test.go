package keyspaces

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/rig"
)

// inOrders begins the transactional keys of a backupStory's first keyspace.
const inOrders = "x\x00\x00\x01"

type storeResponse interface {
	GetRegionError() *errorpb.Error
	String() string
}

// sendToLeader sends a request with the mark of a job for all keyspaces, and returns the response as text.
func sendToLeader(r *rig.Router, key string, send func(tikvpb.TikvClient, *kvrpcpb.Context) (storeResponse, error)) (text string) {
	r.AtLeader(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
		extpb.Context(to).AddAllKeyspaces(true)
		response, err := send(store, to)
		if err != nil {
			return err
		}

		text = response.String()
		if response.GetRegionError() != nil {
			return errors.New(text)
		}
		return nil
	})
	return text
}

func (s *backupStory) now() uint64 {
	now, err := s.kv.Now(s.ctx)
	require.NoError(s.t, err)
	return uint64(now)
}

func (s *backupStory) minuteAgo() uint64 { return s.now() - 60_000<<base.LogicalBits }

func prewriteOf(start uint64, ttl time.Duration, primary string, keys ...string) *kvrpcpb.PrewriteRequest {
	req := &kvrpcpb.PrewriteRequest{
		StartVersion: start, MinCommitTs: start + 1, LockTtl: uint64(ttl.Milliseconds()), PrimaryLock: []byte(primary),
	}
	for _, key := range keys {
		req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Key: []byte(key), Value: []byte("v")})
	}
	return req
}

// mustSend sends a request as the administrator.
func (s *backupStory) mustSend(key string, send func(tikvpb.TikvClient, *kvrpcpb.Context) (storeResponse, error)) string {
	text := sendToLeader(s.router, key, send)
	require.NotContains(s.t, text, "error")
	return text
}

func (s *backupStory) prewrite(start uint64, ttl time.Duration, primary string, keys ...string) {
	req := prewriteOf(start, ttl, primary, keys...)
	s.mustSend(keys[0], func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
		req.Context = to
		return store.KvPrewrite(s.ctx, req)
	})
}

// prewriteAsync locks keys of an async commit. The first is the primary key.
func (s *backupStory) prewriteAsync(start uint64, ttl time.Duration, secondary string, keys ...string) {
	req := prewriteOf(start, ttl, keys[0], keys...)
	req.UseAsyncCommit, req.Secondaries = true, [][]byte{[]byte(secondary)}
	text := s.mustSend(keys[0], func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
		req.Context = to
		return store.KvPrewrite(s.ctx, req)
	})
	require.Contains(s.t, text, "min_commit_ts", "the store has fallen back to two phases")
}

func (s *backupStory) lockPessimistically(start uint64, ttl time.Duration, primary, key string) {
	s.mustSend(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
		return store.KvPessimisticLock(s.ctx, &kvrpcpb.PessimisticLockRequest{
			Context: to, StartVersion: start, ForUpdateTs: start, LockTtl: uint64(ttl.Milliseconds()),
			PrimaryLock: []byte(primary), Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
		})
	})
}

func (s *backupStory) commit(start uint64, keys ...string) {
	req := &kvrpcpb.CommitRequest{StartVersion: start, CommitVersion: s.now()}
	for _, key := range keys {
		s.mustSend(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
			req.Context, req.Keys = to, [][]byte{[]byte(key)}
			return store.KvCommit(s.ctx, req)
		})
	}
}

// abandonTransactions leaves every kind of lock of a dead client under a prefix, and returns how
// many of the keys are committed.
func (s *backupStory) abandonTransactions(p string) (committed int) {
	s.prewrite(s.minuteAgo(), time.Second, p+"expired", p+"expired", p+"expired2")
	s.prewrite(s.minuteAgo(), time.Second, p+"no primary", p+"orphan")
	s.prewriteAsync(s.minuteAgo(), time.Second, p+"incomplete2", p+"incomplete")
	s.prewriteAsync(s.minuteAgo(), time.Second, p+"complete2", p+"complete", p+"complete2")
	s.lockPessimistically(s.minuteAgo(), time.Second, p+"pessimistic", p+"pessimistic")

	var large []string
	for i := range keyspace.MaxDelegatedKeys + 10 {
		large = append(large, fmt.Sprint(p, "large", i))
	}
	start := s.now()
	s.prewrite(start, time.Hour, large[0], large...)
	s.commit(start, large[0])
	return 2 + len(large)
}

// The table of package kv/server shows that all other commands on locks are rejected.
func TestBackupPermissionDecidesNoLiveTransaction(t *testing.T) {
	s := startBackupStory(t, 1)
	live, async, early := s.minuteAgo(), s.minuteAgo(), s.minuteAgo()
	s.prewrite(live, time.Hour, "primary", "primary")
	s.prewrite(live, time.Second, "primary", "secondary") // heartbeats extend only the primary lock
	s.lockPessimistically(live, time.Second, "primary", "pessimistic")
	s.prewriteAsync(async, time.Hour, "async, delayed", "async")
	s.prewrite(early, time.Hour, "delayed", "early")

	nightly := s.As("nightly").Router()
	for key, start := range map[string]uint64{
		"primary": live, "secondary": live, "pessimistic": live,
		"async": async, "async, delayed": async, "early": early, "delayed": early,
	} {
		records := func() string {
			return s.mustSend(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
				return store.MvccGetByKey(s.ctx, &kvrpcpb.MvccGetByKeyRequest{Context: to, Key: []byte(key)})
			})
		}
		before, now := records(), s.now()

		served := 0
		for flags := range 3 << 4 {
			text := sendToLeader(nightly, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
				return store.KvCheckTxnStatus(s.ctx, &kvrpcpb.CheckTxnStatusRequest{
					Context: to, PrimaryKey: []byte(key), LockTs: start, CallerStartTs: now,
					RollbackIfNotExist: flags&1 != 0, ForceSyncCommit: flags&2 != 0,
					VerifyIsPrimary: flags&4 != 0, ResolvingPessimisticLock: flags&8 != 0,
					CurrentTs: []uint64{0, now, math.MaxUint64}[flags>>4],
				})
			})
			if !strings.Contains(text, keyspace.MustDelegate) {
				served++
			}
		}

		for _, delegated := range []uint64{0, start, now} {
			for _, commit := range []uint64{0, s.now()} {
				for _, keys := range [][][]byte{nil, {[]byte(key)}} {
					sendToLeader(nightly, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (storeResponse, error) {
						req := &kvrpcpb.ResolveLockRequest{Context: to, StartVersion: start, CommitVersion: commit, Keys: keys}
						extpb.ResolveLockRequest(req).AddDelegatedStart(delegated)
						return store.KvResolveLock(s.ctx, req)
					})
				}
			}
		}
		require.Equal(t, before, records(), key)
		require.Equal(t, 1, served, key)
	}

	s.prewrite(early, time.Hour, "delayed", "delayed")
	s.commit(early, "delayed", "early")
	s.commit(live, "primary")
	require.NoError(t, s.As("nightly").KV(client.Options{}).View(s.ctx, func(tx *client.Tx) error {
		_, found, err := tx.Get(s.ctx, []byte("secondary"))
		require.True(t, found, err)
		return err
	}))
}
