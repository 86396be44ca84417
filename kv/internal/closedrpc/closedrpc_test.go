package closedrpc

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

type manualClock struct {
	env.Env
	now time.Time
}

func (c *manualClock) Now() time.Time { return c.now }

// The address of store 1 leads to one server after another.
func TestCallsFollowAStoreToItsAddress(t *testing.T) {
	const cluster = 7
	kv := txn.New(local.New(memdb.New(memdb.Options{}), local.WholeRange(1, 2, 3), 3), txn.Options{
		Locks: memlock.NewTable(0), Closed: &closedtime.Options{},
	})
	admit := func(bool) error { return nil }
	services := map[string]*Service{
		"another store":   {ID: storeconn.Identity{ClusterID: cluster, StoreID: 2}, Txn: kv, Admit: admit},
		"another cluster": {ID: storeconn.Identity{ClusterID: cluster + 1, StoreID: 1}, Txn: kv, Admit: admit},
		"older":           nil,
		"raw":             {ID: storeconn.Identity{ClusterID: cluster, StoreID: 1}, Txn: kv, Admit: func(bool) error { return errors.New("raw keys") }},
		"right":           {ID: storeconn.Identity{ClusterID: cluster, StoreID: 1}, Txn: kv, Admit: admit, Load: new(intake.Load)},
	}
	listeners := map[string]*bufconn.Listener{}
	for name, s := range services {
		l, g := bufconn.Listen(1<<16), grpc.NewServer()
		if listeners[name] = l; s != nil {
			closedpb.RegisterClosedTimeServer(g, s)
		}
		go func() { _ = g.Serve(l) }()
		t.Cleanup(g.Stop)
	}
	var addr string
	resolve := func(context.Context, uint64) (string, error) { return addr, nil }
	clock := new(manualClock)
	newStores := func() *Stores {
		return NewStores(t.Context(), cluster, storeconn.Options{Resolve: resolve, Env: clock, Dial: []grpc.DialOption{
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, name string) (net.Conn, error) {
				if l := listeners[name]; l != nil {
					return l.DialContext(ctx)
				}
				return nil, net.ErrClosed
			}),
		}})
	}
	ask := func(s *Stores, at string, wait bool) codes.Code {
		addr = at
		clock.now = clock.now.Add(redialPause)
		_, err := s.Ask(t.Context(), 1, &closedpb.AskRequest{Wait: wait})
		return status.Code(err)
	}
	stores := newStores()
	require.Equal(t, codes.Unavailable, ask(stores, "dead", false))
	_, err := stores.Pull(t.Context(), 1, &closedpb.PullRequest{})
	require.ErrorIs(t, err, storeconn.ErrPaused)
	require.Equal(t, codes.FailedPrecondition, ask(stores, "another store", false))
	require.Equal(t, codes.FailedPrecondition, ask(stores, "another cluster", false))
	require.Equal(t, codes.OK, ask(stores, "right", false))
	require.Equal(t, codes.InvalidArgument, ask(stores, "dead", true), "a working connection is kept")
	services["right"].Load.Stop()
	require.Equal(t, codes.Aborted, ask(stores, "right", true), "a store that stops opens no view")
	require.Equal(t, codes.Unimplemented, ask(newStores(), "older", false))
	require.Equal(t, codes.Aborted, ask(newStores(), "raw", false))
}
