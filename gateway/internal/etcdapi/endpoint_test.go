package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security"
)

// offlineEndpoint has the view of a keyspace, but no port or cluster, and its store is not open.
func offlineEndpoint(t *testing.T, k keyspace.Keyspace) *endpoint {
	config := Endpoint{Keyspace: "k", Advertised: "a.test:1"}
	s := &Server{o: Options{Endpoints: []Endpoint{config}, TLS: new(security.TLS), Logger: slog.New(slog.DiscardHandler)}}
	e := newEndpoint(s, config)
	t.Cleanup(e.rpc.Stop)

	s.current.Store(&[]*endpoint{e})
	s.schedulerPoller = newSchedulerPoller(s)
	e.view.Store(&view{
		catalog: new(keyspace.Catalog), keyspace: &k,
		binding: &binding{bindingKey: bindingKey{keyspaceID: k.ID}, store: new(etcdstore.Store), retire: func() {}},
	})
	return e
}

// responding returns a client whose scheduler has one response.
func responding(body string) *admin.Client {
	return admin.NewClient("http://scheduler.test", func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(strings.NewReader(body))}, nil
	})
}

func TestEveryRuleHasItsMethod(t *testing.T) {
	assert.Len(t, offlineEndpoint(t, keyspace.Keyspace{}).methods, len(rules))
}

func TestNoSpaceFromNineTenthsOfTheQuota(t *testing.T) {
	e := offlineEndpoint(t, keyspace.Keyspace{ID: 2, Quota: keyspace.Quota{Bytes: 1000}})
	spaceAt := func(id, bytes int) error {
		list := fmt.Sprintf(`{"keyspaces":[{"name":"k","id":%d,"usage":{"bytes":%d}}]}`, id, bytes)
		require.NoError(t, e.server.schedulerPoller.pollSizes(t.Context(), responding(list)))
		return e.checkSpace()
	}

	assert.Equal(t, rpctypes.ErrGRPCNoSpace, spaceAt(2, 900))
	assert.NoError(t, spaceAt(2, 899))
	assert.NoError(t, spaceAt(1, 900), "that is the size of a dropped keyspace")
}

func TestSchedulerPollerLearnsTheLifeTime(t *testing.T) {
	p := newSchedulerPoller(nil)
	require.NoError(t, p.pollGC(t.Context(), responding(`{"life_time":"15m0s"}`)))
	require.Error(t, p.pollGC(t.Context(), responding(`{}`)))
	assert.Equal(t, 15*time.Minute, p.gcLifeTime())
}

// pollWith runs the catalog's poller for a span of virtual time, and returns why the endpoint then
// rejects a read.
func pollWith(t *testing.T, e *endpoint, span time.Duration, fetch func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(t.Context(), span)
	defer cancel()

	s := e.server
	s.ctx, s.metrics = ctx, newMetrics(prometheus.NewRegistry())
	s.o.Catalog = core.NewCatalog(func(ctx context.Context) (*keyspace.Catalog, error) { return nil, fetch(ctx) })
	s.schedulerPoller.catalog.run(ctx, catalogInterval, s.schedulerPoller.pollCatalog)

	<-time.After(time.Minute) // the last fetch outlasts the poller
	return e.view.Load().allows(caller.Identity{}, keyspace.Read)
}

func TestPermissionsExpireWithoutAScheduler(t *testing.T) {
	silence := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}

	synctest.Test(t, func(t *testing.T) {
		e := offlineEndpoint(t, keyspace.Keyspace{})
		assert.NoError(t, pollWith(t, e, time.Hour, silence), "without TLS there are none")

		// The first fetch fails after three seconds, and another one every four seconds.
		e.server.o.TLS = &security.TLS{CAPath: "ca", CertPath: "cert", KeyPath: "key"}
		assert.NoError(t, pollWith(t, e, 12*time.Second, silence))
		assert.Equal(t, errNoCatalog, pollWith(t, e, 16*time.Second, silence))

		lock := call{endpoint: e, method: e.methods["/v3lockpb.Lock/Lock"]}
		watch := call{endpoint: e, method: e.methods["/etcdserverpb.Watch/Watch"]}
		assert.NoError(t, lock.recheck())
		assert.NotNil(t, e.view.Load().binding, "the lock needs its store")
		assert.Equal(t, errNoCatalog, watch.recheck())
	})
}

func TestPermissionsExpireAtOnceForARejectedGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := pollWith(t, offlineEndpoint(t, keyspace.Keyspace{}), time.Millisecond, func(context.Context) error {
			return errcode.New(errcode.PermissionDenied, "revoked")
		})
		assert.Equal(t, codes.Unavailable, status.Code(err))
		assert.ErrorContains(t, err, "the scheduler rejects the gateway: revoked")
	})
}

func TestAStreamDoesNotResumeInAnotherKeyspace(t *testing.T) {
	e := offlineEndpoint(t, keyspace.Keyspace{ID: 2})
	c := call{endpoint: e, method: new(method), binding: &binding{bindingKey: bindingKey{keyspaceID: 1}}}
	assert.Equal(t, errReplaced, c.recheck())
}

func TestOnlyWritesWithoutEffectAreUnavailable(t *testing.T) {
	e, ofStore := offlineEndpoint(t, keyspace.Keyspace{}), status.Error(codes.Unavailable, "connection reset")
	for cause, want := range map[error]codes.Code{
		&client.OutcomeUnknown{Cause: ofStore}:                codes.Unknown,
		&client.OutcomeUnknown{Cause: client.ErrKeyspaceFull}: codes.Unknown,
		context.DeadlineExceeded:                              codes.Unknown,
		rpctypes.ErrGRPCStopped:                               codes.Unknown,
		rpctypes.ErrGRPCTimeout:                               codes.Unknown,
		&client.Unavailable{Cause: errors.New("no leader")}:   codes.Unavailable,
		client.ErrKeyspaceFull:                                codes.ResourceExhausted,
		client.ErrKeyspaceDisabled:                            codes.FailedPrecondition,
		rpctypes.ErrGRPCLeaseNotFound:                         codes.NotFound,
	} {
		assert.Equal(t, want, status.Code(e.translate(t.Context(), inDoubt(cause))), "%v", cause)
	}
}

func TestMembersOutlastAChangeOfSchedulers(t *testing.T) {
	m, now := offlineEndpoint(t, keyspace.Keyspace{}).members, time.Now()
	urls := func() (all []string) {
		list, err := m.listFor(dialed{host: "a.test", port: "1"})
		require.NoError(t, err)
		for _, member := range list {
			all = append(all, member.ClientURLs...)
		}
		return all
	}

	_, err := m.listFor(dialed{host: "a.test", port: "1"})
	assert.Equal(t, errStarting, err, "the gateway does not know yet whether it is alone")

	m.learn([]admin.Gateway{
		{Etcd: map[string]string{"k": "b.test:1"}},
		{Etcd: map[string]string{"k": "127.0.0.1:1", "other": "c.test:1"}},
		{Etcd: map[string]string{"k": "retired.test:1"}, AgeSeconds: memberLife.Seconds() + 1},
	}, now)
	m.learn(nil, now.Add(time.Minute))
	assert.Equal(t, []string{"http://a.test:1", "http://b.test:1"}, urls())

	m.learn(nil, now.Add(2*memberLife))
	assert.Equal(t, []string{"http://a.test:1"}, urls())
}

func TestElementsAreCountedBeforeDecoding(t *testing.T) {
	txn := &pb.TxnRequest{Compare: []*pb.Compare{{}, {}}}
	for range 3 {
		txn = &pb.TxnRequest{Failure: []*pb.RequestOp{{}, {Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}}}}
	}
	data, err := proto.Marshal(txn)
	require.NoError(t, err)

	assert.Equal(t, 8, countElements(data, 100))
	assert.Equal(t, 4, countElements(data, 3))
	for cut := range data {
		assert.Less(t, countElements(data[:cut], 100), 8)
	}
}

// endlessStream has a request whenever it is asked.
type endlessStream struct{ grpc.ServerStream }

func (endlessStream) RecvMsg(any) error { return nil }

func TestTheQuotaCountsRequestsWithinStreams(t *testing.T) {
	e := offlineEndpoint(t, keyspace.Keyspace{})
	e.view.Store(&view{limiter: rate.NewLimiter(rate.Every(time.Hour), 1)})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	c, ctx := e.newCall(ctx, caller.Identity{}, 1)
	s := grpcStream{ServerStream: endlessStream{}, ctx: ctx, endpoint: e, duplex: true}
	assert.NoError(t, s.RecvMsg(nil))
	assert.Equal(t, rpctypes.ErrGRPCRequestTooManyRequests, s.RecvMsg(nil))

	c.method = e.methods[pb.Lease_LeaseKeepAlive_FullMethodName]
	assert.NoError(t, c.throttle(ctx), "a stream of renewals begins at once")
	assert.NoError(t, s.RecvMsg(nil), "and so does each renewal")
}
