package etcdapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func (d *deployment) grant() int64 {
	lease, err := d.clients[0].Grant(d.ctx, 7200)
	require.NoError(d.t, err)
	return int64(lease.ID)
}

func (d *deployment) revoke(lease int64) {
	_, err := d.clients[0].Revoke(d.ctx, clientv3.LeaseID(lease))
	require.NoError(d.t, err)
}

func (d *deployment) awaitKeys(prefix string, n int64) {
	d.t.Helper()
	wait.Until(d.t, fmt.Sprintf("%s has %d keys", prefix, n), func() bool {
		r, err := d.clients[0].Get(d.ctx, prefix, clientv3.WithPrefix())
		return err == nil && r.Count == n
	})
}

// begin sends a request to the second gateway, without waiting.
func (d *deployment) begin(ctx context.Context, request proto.Message) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := invoke(ctx, d.clients[1].ActiveConnection(), request)
		result <- err
	}()
	return result
}

// compete runs a function several times in each of several sessions on both gateways.
func (d *deployment) compete(f func(*concurrency.Session) error) (calls int) {
	const sessions, turns = 6, 5
	var group sync.WaitGroup
	for i := range sessions {
		group.Go(func() {
			session, err := concurrency.NewSession(d.clients[i%2], concurrency.WithTTL(7200))
			for turn := 0; turn < turns && err == nil; turn++ {
				err = f(session)
			}
			assert.NoError(d.t, err)
		})
	}
	group.Wait()
	return sessions * turns
}

// extend appends to a value without a comparison, so it loses updates unless it runs alone.
func (d *deployment) extend(c *clientv3.Client, key string) error {
	r, err := c.Get(d.ctx, key)
	if err == nil {
		_, err = c.Put(d.ctx, key, string(r.Kvs[0].Value)+"x")
	}
	return err
}

func TestConcurrencyAcrossGateways(t *testing.T) {
	t.Parallel()
	d := deploy(t)

	for key, extend := range map[string]func(*concurrency.Session, string) error{
		"mutex": func(s *concurrency.Session, key string) error {
			m := concurrency.NewMutex(s, key)
			return errors.Join(m.Lock(d.ctx), d.extend(s.Client(), key), m.Unlock(d.ctx))
		},
		"election": func(s *concurrency.Session, key string) error {
			e := concurrency.NewElection(s, key)
			return errors.Join(
				e.Campaign(d.ctx, "a"), e.Proclaim(d.ctx, "b"), d.extend(s.Client(), key), e.Resign(d.ctx))
		},
		"STM": func(s *concurrency.Session, key string) error {
			_, err := concurrency.NewSTM(s.Client(), func(stm concurrency.STM) error {
				stm.Get("first") // so that the key is read at this read's revision
				stm.Put(key, stm.Get(key)+"x")
				return nil
			}, concurrency.WithAbortContext(d.ctx))
			return err
		},
		"service Lock": func(s *concurrency.Session, key string) error {
			locks := v3lockpb.NewLockClient(s.Client().ActiveConnection())
			held, err := locks.Lock(d.ctx, &v3lockpb.LockRequest{Name: []byte(key)})
			if err = errors.Join(err, d.extend(s.Client(), key)); err == nil {
				_, err = locks.Unlock(d.ctx, &v3lockpb.UnlockRequest{Key: held.Key})
			}
			return err
		},
	} {
		_, err := d.clients[0].Put(d.ctx, key, "")
		require.NoError(t, err)
		calls := d.compete(func(s *concurrency.Session) error { return extend(s, key) })

		r, err := d.clients[1].Get(d.ctx, key)
		require.NoError(t, err)
		require.Len(t, r.Kvs[0].Value, calls, key)
	}
}

// waits has the two requests that wait, by the name of their lock or election.
var waits = map[string]func(lease int64) proto.Message{
	"lock": func(id int64) proto.Message { return &v3lockpb.LockRequest{Name: []byte("lock"), Lease: id} },
	"election": func(id int64) proto.Message {
		return &v3electionpb.CampaignRequest{Name: []byte("election"), Lease: id}
	},
}

func TestWaitersThatLeave(t *testing.T) {
	t.Parallel()
	d := deploy(t)

	for name, request := range waits {
		owner, lost := d.grant(), d.grant()
		require.NoError(t, <-d.begin(d.ctx, request(owner)))

		// Some are canceled during their first write, and some later.
		for i := range 20 {
			lease := d.grant()
			ctx, cancel := context.WithTimeout(d.ctx, time.Duration(i*i)*50*time.Microsecond)
			require.Error(t, <-d.begin(ctx, request(lease)))
			cancel()
		}
		d.awaitKeys(name, 1)

		withoutLease := d.begin(d.ctx, request(lost))
		d.awaitKeys(fmt.Sprintf("%s/%x", name, lost), 1)
		next := d.begin(d.ctx, request(d.grant()))
		d.revoke(lost)
		require.Empty(t, next)

		d.revoke(owner)
		require.NoError(t, <-next)
		require.Regexp(t, "session is expired|not leader", <-withoutLease)
	}
}

func TestWaitersLeaveWithTheirGateway(t *testing.T) {
	t.Parallel()
	d := deploy(t)

	results := map[string]<-chan error{}
	for name, request := range waits {
		require.NoError(t, <-d.begin(d.ctx, request(d.grant())))
		results[name] = d.begin(d.ctx, request(d.grant()))
		d.awaitKeys(name, 2)
	}

	d.gateways[1].Shutdown(d.ctx)
	for name, result := range results {
		require.Equal(t, codes.Unavailable, status.Code(<-result))
		d.awaitKeys(name, 1)
	}
}

func TestWaitersOutlastAnOutage(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	d := deploy(t)
	strict, owner := clientv3.WithRequireLeader(d.ctx), d.grant()

	var results []<-chan error
	for name, request := range waits {
		require.NoError(t, <-d.begin(d.ctx, request(owner)))
		results = append(results, d.begin(strict, request(d.grant())))
		d.awaitKeys(name, 2)
	}
	events := d.clients[1].Watch(strict, "a")

	store := d.cluster.Leader(nil)
	d.cluster.Kill(store)
	last := <-events
	require.ErrorIs(t, last.Err(), rpctypes.ErrNoLeader)
	require.ErrorIs(t, <-d.begin(strict, &pb.PutRequest{Key: []byte("a")}), rpctypes.ErrGRPCNoLeader)

	d.cluster.Restart(store)
	d.awaitKeys("lock", 2)
	d.revoke(owner)
	for _, result := range results {
		require.NoError(t, <-result)
	}
}

func TestObserveFollowsTheLeaders(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	name := []byte("election")
	elections := v3electionpb.NewElectionClient(d.clients[0].ActiveConnection())
	leaders, err := elections.Observe(d.ctx, &v3electionpb.LeaderRequest{Name: name})
	require.NoError(t, err)

	for range 2 {
		lease := d.grant()
		for _, value := range [][]byte{[]byte("a"), []byte("b")} {
			require.NoError(t, <-d.begin(d.ctx, &v3electionpb.CampaignRequest{Name: name, Lease: lease, Value: value}))
			leader, err := leaders.Recv()
			require.NoError(t, err)
			require.Equal(t, lease, leader.Kv.Lease)
			require.Equal(t, value, leader.Kv.Value)
		}
		d.revoke(lease)
	}
}

func TestAWaiterThatFailsRemovesItsKey(t *testing.T) {
	t.Parallel()
	d := deploy(t)

	// Other watches leave no capacity for that of a waiter.
	others := d.recordWatches(d.clients[1].ActiveConnection())
	for size := 60_000; size > 0; {
		open := len(others.open)
		others.create(&pb.WatchCreateRequest{Key: make([]byte, size)})
		if len(others.open) == open {
			size /= 2
		}
	}

	for name, request := range waits {
		require.NoError(t, <-d.begin(d.ctx, request(d.grant())))
		require.Equal(t, codes.ResourceExhausted, status.Code(<-d.begin(d.ctx, request(d.grant()))))
		d.awaitKeys(name, 1)
	}
}

// A gateway that was paused learns of a cancellation only after the client has repeated its call.
func TestALateCancellationLeavesTheHolderAlone(t *testing.T) {
	t.Parallel()
	d := deploy(t)

	for name, request := range waits {
		for _, slowCreates := range []bool{true, false} {
			var pause sync.RWMutex
			slow, conn := d.pausableGateway(&pause)
			owner, lease := d.grant(), d.grant()
			require.NoError(t, <-d.begin(d.ctx, request(owner)))

			var granted <-chan error
			if !slowCreates {
				granted = d.begin(d.ctx, request(lease))
				d.awaitKeys(name, 2)
			}
			ctx, cancel := context.WithCancel(d.ctx)
			go func() { _, _ = invoke(ctx, conn, request(lease)) }()
			awaitWatches(t, slow, 1)

			pause.Lock()
			cancel()
			awaitWatches(t, slow, 0)
			d.revoke(owner)
			if slowCreates {
				granted = d.begin(d.ctx, request(lease))
			}
			require.NoError(t, <-granted)
			pause.Unlock()
			slow.Shutdown(d.ctx)

			held, err := d.clients[0].Get(d.ctx, fmt.Sprintf("%s/%x", name, lease))
			require.NoError(t, err)
			require.Len(t, held.Kvs, 1, "%s, created by the slow gateway: %v", name, slowCreates)
			d.revoke(lease)
		}
	}
}

// pausableGateway starts a gateway that sends nothing to the stores while pause is locked.
func (d *deployment) pausableGateway(pause *sync.RWMutex) (*gateway.Server, *grpc.ClientConn) {
	intercept := func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		return pausableStream{stream, pause}, err
	}

	g, err := gateway.Start(d.ctx, gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: []string{d.cluster.Endpoint()},
		Etcd:   []gateway.EtcdEndpoint{{Keyspace: "etcd", Addr: "127.0.0.1:0"}},
		Client: client.Options{DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(intercept)}},
	})
	require.NoError(d.t, err)
	d.t.Cleanup(g.Close)
	return g, connect(d.t, g.EtcdAddr("etcd")).ActiveConnection()
}

type pausableStream struct {
	grpc.ClientStream
	pause *sync.RWMutex
}

func (s pausableStream) SendMsg(m any) error {
	s.pause.RLock()
	defer s.pause.RUnlock()
	return s.ClientStream.SendMsg(m)
}

func awaitWatches(t *testing.T, g *gateway.Server, n int) {
	want := regexp.MustCompile(fmt.Sprintf(`(?m)^flotilla_gateway_etcd_watches\S* %d$`, n))
	wait.Until(t, fmt.Sprintf("the gateway has %d watches", n), func() bool {
		response, err := http.Get("http://" + g.Addr() + "/metrics")
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		return want.MatchReader(bufio.NewReader(response.Body))
	})
}

func TestAnElectionDoesNotReadALargePrefix(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	for i := range 5 {
		_, err := d.clients[0].Put(d.ctx, fmt.Sprint("election/", i), string(make([]byte, 1<<20)))
		require.NoError(t, err)
	}

	require.ErrorContains(t, <-d.begin(d.ctx, waits["election"](d.grant())), "no prefix of other keys")
	d.awaitKeys("election", 5)
}
