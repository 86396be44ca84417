package etcdsource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

// meteredEtcd serves sorted keys, and adds up the work that etcd would have. The tests of package
// data use a real etcd.
type meteredEtcd struct {
	etcdserverpb.UnimplementedKVServer
	keys              []string
	requests, counted atomic.Int64
}

func (e *meteredEtcd) Range(_ context.Context, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	const largestValue = 1536 << 10
	if req.Limit == 0 || req.Limit*largestValue > maxResponse {
		return nil, fmt.Errorf("the response for %d keys could be too large", req.Limit)
	}

	from, _ := slices.BinarySearch(e.keys, string(req.Key))
	to, _ := slices.BinarySearch(e.keys, string(req.RangeEnd))
	if string(req.RangeEnd) == "\x00" {
		to = len(e.keys)
	}
	count := int64(to - from)
	e.requests.Add(1)
	e.counted.Add(count)

	resp := &etcdserverpb.RangeResponse{Count: count, More: count > req.Limit}
	for _, key := range e.keys[from:][:min(count, req.Limit)] {
		resp.Kvs = append(resp.Kvs, &mvccpb.KeyValue{Key: []byte(key)})
	}
	return resp, nil
}

func (e *meteredEtcd) readAll(t *testing.T, prefix string) (keys []string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := grpc.NewServer()
	etcdserverpb.RegisterKVServer(server, e)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	r, err := Open(t.Context(), Options{Endpoint: listener.Addr().String()}, []byte(prefix))
	require.NoError(t, err)
	defer r.Close()
	for {
		row, err := r.Next(t.Context())
		if err == io.EOF {
			return keys
		}
		require.NoError(t, err)
		keys = append(keys, string(row.Key))
	}
}

func TestPagesCostEtcdLittleMemoryAndTime(t *testing.T) {
	const keys = 40_000
	extremes := strings.NewReplacer("0", "\x00", "1", "\xff")
	extreme := func(i int) string { return extremes.Replace(fmt.Sprintf("%b", i+2)[1:]) }
	for name, c := range map[string]struct {
		prefix string
		key    func(int) string
	}{
		"paths":                 {"/registry/", func(i int) string { return fmt.Sprintf("/registry/pods/team-%d/web-%d", i%7, i) }},
		"hashes":                {"", func(i int) string { return fmt.Sprintf("%s", sha256.Sum256(fmt.Append(nil, i))) }},
		"extreme bytes":         {"", extreme},
		"prefix ends with 0xff": {"\x00\xff", extreme},
	} {
		t.Run(name, func(t *testing.T) {
			e := new(meteredEtcd)
			for i := range keys {
				e.keys = append(e.keys, c.key(i))
			}
			slices.Sort(e.keys)
			want := slices.DeleteFunc(slices.Clone(e.keys), func(key string) bool { return !strings.HasPrefix(key, c.prefix) })

			require.True(t, slices.Equal(want, e.readAll(t, c.prefix)), "the reader returns each key once")
			require.Less(t, e.counted.Load(), int64(150*keys))
			require.Less(t, e.requests.Load(), int64(keys/20))
		})
	}
}
