package server_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

// says sends a request through each door, and checks that the responses contain a text. Without a
// text, they must be empty.
func (b *table) says(t *testing.T, user string, req any, text string) {
	t.Helper()
	for door, call := range b.doors[user] {
		if door == 0 || streams(req) {
			response := emptyResponse(req)
			call(t, req, response)
			require.Contains(t, fmt.Sprint(response), text)
			require.True(t, text != "" || fmt.Sprint(response) == "", "%v", response)
			b.restore(t, b.before)
		}
	}
}

// key returns the transactional key of a keyspace that has a value.
func (b *table) key(name string) []byte {
	ranges := b.Index().Named(name).Ranges()
	return keyIn(ranges[len(ranges)-1], "k")
}

func TestKeyspaceKeepsItsTransactions(t *testing.T) {
	b := startTable(t, kind.Transactional)
	for _, c := range []struct {
		user       string
		version    kvrpcpb.APIVersion
		own, other string
		says       string
	}{
		{"admin", v2, "v2-enabled", "v2-after", "writes to both"},
		{"admin", v2, "v2-enabled", "prefix-enabled", "writes to both"},
		{"admin", v1, "prefix-enabled", "v2-enabled", "reserved for API V2"},
		{"admin", v1, "prefix-enabled", "prefix-disabled", "writes to both"},
		{"admin", v1, "prefix-enabled", "prefix-after", ""},
		{"stranger", v1, "prefix-before", "prefix-after", "writes to both"},
	} {
		own, other := b.key(c.own), b.key(c.other)
		p := &kvrpcpb.PrewriteRequest{Context: b.contextOf(own, c.version), Mutations: []*kvrpcpb.Mutation{{Key: own}}, PrimaryLock: other, StartVersion: 30}
		b.says(t, c.user, p, c.says)
		p.PrimaryLock, p.Secondaries = own, [][]byte{own, other}
		b.says(t, c.user, p, c.says)
		lock := b.lock(own, c.version, 30)
		lock.PrimaryLock = other
		b.says(t, c.user, lock, c.says)
	}
}

// An administrator's transaction may span keyspaces, as may one that is older than the rights.
func TestKeyspaceHidesTheForeignKeysOfALock(t *testing.T) {
	b := startTable(t, kind.Transactional)
	own, foreign := b.key("prefix-enabled"), append(b.key("prefix-after"), "foreign"...)
	c, unlocked := b.contextOf(own, v1), b.before
	requests := []any{
		&kvrpcpb.CheckTxnStatusRequest{Context: c, PrimaryKey: own, LockTs: 25},
		&kvrpcpb.CheckTxnStatusRequest{Context: c, PrimaryKey: own, LockTs: 25, VerifyIsPrimary: true},
		&kvrpcpb.CheckSecondaryLocksRequest{Context: c, Keys: [][]byte{own}, StartVersion: 25},
		&kvrpcpb.CleanupRequest{Context: c, Key: own, StartVersion: 25, CurrentTs: 30},
	}
	for _, method := range slices.Concat(columns...) {
		req := requestsFor(method, c, b.Index().Named("prefix-enabled").Ranges()[0])[0]
		if lock, is := req.(*kvrpcpb.PessimisticLockRequest); is {
			lock.WaitTimeout = 1
		}
		requests = append(requests, req)
	}
	for _, lock := range []mvcc.Lock{{Primary: foreign}, {Primary: own, Async: true, Secondaries: [][]byte{foreign}}} {
		lock.Kind, lock.Start, lock.MinCommit, lock.TTL = mvcc.Delete, 25, 26, 60_000
		locked, shown := maps.Clone(unlocked), 0
		var row mvcc.Writes
		row.Lock(mvcc.EncodeKey(own), lock)
		locked[storedRow{engine.Lock, string(mvcc.EncodeKey(own))}] = string(row.Ops()[0].Value)
		says := func(user string, door int, req any) string {
			b.restore(t, locked)
			response := emptyResponse(req)
			b.doors[user][door](t, req, response)
			return fmt.Sprint(response)
		}
		for _, req := range requests {
			for door := range b.doors["admin"] {
				if (door == 0 || streams(req)) && strings.Contains(says("admin", door, req), "foreign") {
					shown++
					text := says("writer", door, req)
					require.NotContains(t, text, "foreign", "%T, door %d", req, door)
					require.Contains(t, text, "permission denied: a key is locked by transaction 25")
				}
			}
		}
		require.Greater(t, shown, 10)
	}
}

func (b *table) lock(key []byte, v kvrpcpb.APIVersion, start uint64) *kvrpcpb.PessimisticLockRequest {
	return &kvrpcpb.PessimisticLockRequest{
		Context: b.contextOf(key, v), Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
		PrimaryLock: key, StartVersion: start, ForUpdateTs: start, LockTtl: 60_000, WaitTimeout: 1000,
	}
}

func TestKeyspaceThatIsFullAdmitsDeletes(t *testing.T) {
	b := startTable(t, kind.Transactional)
	key := b.key("v2-full")
	p := &kvrpcpb.PrewriteRequest{Context: b.contextOf(key, v2), Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: key}}, PrimaryLock: key, StartVersion: 30}
	b.says(t, "writer", p, "")
	p.Mutations = append(p.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op_Insert, Key: append(key, '2'), Value: make([]byte, 16<<10)})
	b.says(t, "writer", p, "keyspace is full")
}

func TestKeyspaceBoundsOfOddRequests(t *testing.T) {
	b := startTable(t, kind.Transactional)
	key, next := b.key("v2-enabled"), b.key("v2-after")
	b.says(t, "admin", &kvrpcpb.UnsafeDestroyRangeRequest{Context: b.contextOf(key, v2), StartKey: key, EndKey: next}, "does not end in")

	// A region that looks empty must not answer for keys elsewhere.
	hidden := b.contextOf(key, v1)
	b.says(t, "admin", &kvrpcpb.GetRequest{Context: hidden, Key: keyIn(outside, "k")}, "key_not_in_region")
	b.says(t, "admin", &kvrpcpb.ScanRequest{Context: hidden, StartKey: outside.Start, Limit: 1}, "key_not_in_region")
	b.says(t, "admin", &kvrpcpb.DeleteRangeRequest{Context: hidden, StartKey: key}, "key_not_in_region")
	hidden.RegionEpoch.Version++
	b.says(t, "admin", &kvrpcpb.GetRequest{Context: hidden, Key: key}, "epoch_not_match")

	// A region that crosses a bound serves nobody.
	b.change(func(c *keyspace.Catalog) { c.Named("prefix-after").Prefix = []byte("as") })
	b.says(t, "writer", &kvrpcpb.ScanRequest{Context: b.contextOf(outside.Start, v1), Limit: 9, Version: 30}, "stale_command")

	get := &kvrpcpb.GetRequest{Context: b.contextOf(key, v2), Key: key, Version: 30}
	b.says(t, "reader", get, "secret")
	b.index.Store(nil)
	get.Context.MaxExecutionDurationMs = 1
	b.says(t, "admin", get, "waits for the scheduler's catalog")
}

func TestKeyspaceHidesItsLockWaits(t *testing.T) {
	b := startTable(t, kind.Transactional)
	key, writer := b.key("v2-enabled"), b.as(t, "writer")
	b.doors["writer"][0](t, b.lock(key, v2, 30), new(kvrpcpb.PessimisticLockResponse))
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	waiting.Go(func() {
		for ctx.Err() == nil {
			_, _ = writer.KvPessimisticLock(ctx, b.lock(key, v2, 31)) // it times out
		}
	})
	waits := func(user string) int {
		var response kvrpcpb.GetLockWaitInfoResponse
		b.doors[user][0](t, new(kvrpcpb.GetLockWaitInfoRequest), &response)
		return len(response.Entries)
	}
	wait.Until(t, "the reader has waited once", func() bool { return waits("reader") == 1 })
	require.Zero(t, waits("stranger")+waits("revoked"))
}

// Commands above the quota leave their groups, and are served later or rejected. They hold no room.
func TestKeyspaceQuotaOfRequestsInAStream(t *testing.T) {
	b := startTable(t, kind.Transactional)
	b.change(func(c *keyspace.Catalog) { c.Named("v2-enabled").Quota.Requests = 20 })
	key := keyIn(b.Index().Named("v2-enabled").Ranges()[0], "new")
	c, l := b.contextOf(key, v2), b.as(t, "writer").open(t)
	put := wrap(t, &kvrpcpb.RawPutRequest{Context: c, Key: key, Value: []byte("v"), Ttl: 1000})
	began, served := time.Now(), 0
	for _, response := range l.collectAll(slices.Repeat([]*tikvpb.BatchCommandsRequest_Request{put}, 1000)...) {
		if e := response.GetRawPut().RegionError; e == nil {
			served++
		} else {
			require.Contains(t, e.ServerIsBusy.GetReason(), "quota of 20 requests")
		}
	}
	require.GreaterOrEqual(t, served, 20)
	require.LessOrEqual(t, float64(served), 3+20*time.Since(began).Seconds())
	require.Zero(t, b.server.RequestBytes())
	require.Equal(t, "v", string(l.call(wrap(t, &kvrpcpb.RawGetRequest{Context: c, Key: key})).GetRawGet().Value))
	b.says(t, "writer", &kvrpcpb.RawGetKeyTTLRequest{Context: c, Key: key}, "ttl:")
}
