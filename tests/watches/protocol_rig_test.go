package watches

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// plainCluster is a cluster that a test watches with plain gRPC. Its stores have the least memory.
type plainCluster struct {
	*embedded.Cluster
	t         *testing.T
	ctx       context.Context
	kv        *client.Client
	keyspaces *keyspaceadmin.Client
	metrics   *prometheus.Registry // of the first store
}

func startPlain(t *testing.T, stores int) *plainCluster {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := &plainCluster{t: t, ctx: rig.Context(t), metrics: prometheus.NewRegistry()}
	c.Cluster = rig.StartEmbedded(t, embedded.Options{Dir: t.TempDir(), Stores: stores, Engine: node.Pebble, AdjustStore: func(i int, o *node.Options) {
		o.Config.Storage.MemoryLimit = 280 << 20
		if i == 0 {
			o.Registry = c.metrics
		}
	}})
	user := rig.Plaintext(t, c.Endpoint())
	c.kv, c.keyspaces = user.KV(client.Options{RawOnly: true}), keyspaceadmin.New(user.Admin())

	for i := range stores { // a store is briefly unavailable for watches while the first one raises the level
		conn := c.dial(i)
		wait.Until(t, "the store serves watches", func() bool {
			s := c.open(conn, &feedpb.WatchRequest{Ranges: feedRange("", "")})
			for {
				if r, err := s.next(); err != nil || r.Resolved != 0 {
					return err == nil
				}
			}
		})
		require.NoError(t, conn.Close())
	}
	return c
}

// dial returns a connection on which a stream takes only 64 KiB that the test has not read.
func (c *plainCluster) dial(store int) *grpc.ClientConn {
	return rig.Plaintext(c.t).Dial(c.Store(store).Addr(), grpc.WithStaticStreamWindowSize(64<<10))
}

func (c *plainCluster) put(raw bool, key string, value []byte) {
	c.t.Helper()
	if raw {
		require.NoError(c.t, c.kv.Put(c.ctx, []byte(key), value))
	} else {
		require.NoError(c.t, c.kv.Update(c.ctx, func(tx *client.Tx) error { return tx.Put([]byte(key), value) }))
	}
}

// metric returns the sum of the first store's samples whose first label has a value, or that have none.
func (c *plainCluster) metric(name, label string) (sum float64) {
	families, _ := c.metrics.Gather()
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == name && (len(m.Label) == 0 || m.Label[0].GetValue() == label) {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func feedRange(start, end string) []*feedpb.Range {
	return []*feedpb.Range{{Start: []byte(start), End: []byte(end), Contents: true}}
}

type plainStream struct {
	grpc.ClientStream
	t *testing.T
}

// open sends the first request, unless it is nil.
func (c *plainCluster) open(conn *grpc.ClientConn, first any, o ...grpc.CallOption) plainStream {
	s, err := conn.NewStream(c.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, feedpb.Watch, o...)
	require.NoError(c.t, err)
	if first != nil {
		_ = s.SendMsg(first) // RecvMsg reports the status
	}
	return plainStream{s, c.t}
}

// next asks again for the ranges that a store ends on a busy machine.
func (s plainStream) next() (*feedpb.WatchResponse, error) {
	r := new(feedpb.WatchResponse)
	err := s.RecvMsg(r)
	for _, ended := range r.Ended {
		_ = s.SendMsg(&feedpb.WatchRequest{Ranges: feedRange(string(ended.Start), string(ended.End))})
	}
	return r, err
}

func (s plainStream) awaitMark() {
	s.t.Helper()
	for {
		r, err := s.next()
		if require.NoError(s.t, err); r.Resolved != 0 {
			return
		}
	}
}

// awaitKey returns the keys that arrive before one.
func (s plainStream) awaitKey(key string) (others []string) {
	s.t.Helper()
	for {
		r, err := s.next()
		require.NoError(s.t, err)
		for _, slice := range r.Slices {
			for _, change := range slice.Changes {
				if string(change.Key) == key {
					return others
				}
				others = append(others, string(change.Key))
			}
		}
	}
}

func (s plainStream) awaitEnd(code codes.Code, text string) {
	s.t.Helper()
	var err error
	for err == nil {
		_, err = s.next()
	}
	require.ErrorContains(s.t, err, text)
	require.Equal(s.t, code, status.Code(err), err)
}
