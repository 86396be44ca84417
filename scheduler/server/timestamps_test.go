package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// requireNotAhead checks that a new timestamp follows an earlier one, and is not ahead of the date.
func requireNotAhead(t *testing.T, s *server.Server, earlier int64) int64 {
	t.Helper()
	_, _, ts := allocate(t, []string{s.Addr()})
	require.Greater(t, ts, earlier)
	require.LessOrEqual(t, ts>>18, time.Now().UnixMilli())
	return ts
}

// longWindow is so long that a test notices a term which waits for it.
const longWindow = quantity.Duration(time.Minute)

func TestTimestampsFollowTheDateAfterATransfer(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := steady(t)
	for i := range cs {
		cs[i].TSOSaveInterval = longWindow
	}
	servers, _ := startAll(t, cs)
	elect(t, servers)

	last := requireNotAhead(t, servers[0], 0)
	for _, i := range []int{1, 2} {
		began := time.Now()
		lead(t, servers[i], cs[i].Name)
		last = requireNotAhead(t, servers[i], last)
		requireNoLongWait(t, began)
	}
}

func TestTimestampsFollowTheDateAfterARestart(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	c.TSOSaveInterval = longWindow
	s := start(t, c)
	last := requireNotAhead(t, s, 0)
	stop(t, s)

	began := time.Now()
	requireNotAhead(t, start(t, c), last)
	requireNoLongWait(t, began)
}

// crashing is a database that loses all writes once crashed is set.
type crashing struct {
	storage.KV
	crashed *atomic.Bool
}

func (c crashing) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if c.crashed.Load() {
		return 0, context.Canceled
	}
	return c.KV.Commit(ctx, txn)
}

func TestTimestampsFollowTheDateAfterACrash(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c, crashed := config(t.TempDir()), new(atomic.Bool)
	s := startOn(t, c, server.Wrapping(server.Host{}, func(kv storage.KV) storage.KV { return crashing{kv, crashed} }))
	last := requireNotAhead(t, s, 0)
	crashed.Store(true)
	stop(t, s)

	requireNotAhead(t, start(t, c), last)
}

func TestAClockThatWasFarAheadDelaysNoTerm(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	c.TSOSaveInterval = longWindow
	s := startOn(t, c, server.Host{Clock: skew(time.Hour)})
	_, _, last := allocate(t, []string{s.Addr()})
	stop(t, s)

	began := time.Now()
	_, _, next := allocate(t, []string{start(t, c).Addr()})
	require.Greater(t, next, last)
	requireNoLongWait(t, began)
}
