package gateway

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/process"
)

const crowdMemory = 1 << 30

var crowd = flag.Int("crowd", 0, "measure the gateway's memory with so many concurrent clients")

// TestMemoryUnderACrowd gives each load a gateway process of its own, and reports its peak.
func TestMemoryUnderACrowd(t *testing.T) {
	if *crowd == 0 {
		t.Skip("make campaign NAME=gateway-memory runs it")
	}
	binary, err := process.Binary()
	require.NoError(t, err)
	dev, err := process.StartDev(rpcContext(t), binary, t.TempDir(), 1, "--raw", "--engine", "pebble")
	require.NoError(t, err)
	defer func() { assert.NoError(t, dev.Kill()) }()
	value, get := strings.Repeat("v", maxValue), &pb.GetRequest{Key: []byte("k")}
	require.NoError(t, largeRequest("PUT", dev.Ready.Gateway, value))
	put, err := proto.Marshal(&pb.PutRequest{Key: get.Key, Value: []byte(value)})
	require.NoError(t, err)

	unreadRPC := func(t *testing.T, addr, method string, request any) grpc.ClientStream {
		return beginRPC(t.Context(), t, dialGateway(t, addr, grpc.WithStaticStreamWindowSize(64<<10)), method, request)
	}
	for _, load := range []struct {
		name string
		call func(t *testing.T, addr string) error
	}{
		{"http-get", func(_ *testing.T, addr string) error { return largeRequest("GET", addr, "") }},
		{"grpc-get", func(t *testing.T, addr string) error {
			return unreadRPC(t, addr, "Get", get).RecvMsg(new(pb.GetResponse))
		}},
		{"grpc-scan", func(t *testing.T, addr string) error {
			return unreadRPC(t, addr, "Scan", new(pb.ScanRequest)).RecvMsg(new(pb.ScanResponse))
		}},
		{"http-unread", func(t *testing.T, addr string) error {
			if _, responses := sendText(t, addr, "GET /v1/kv/k HTTP/1.1\r\nHost: localhost\r\n\r\n"); nextStatus(responses) != http.StatusOK {
				return io.EOF
			}
			return nil
		}},
		{"grpc-unread", func(t *testing.T, addr string) error {
			if header, _ := unreadRPC(t, addr, "Get", get).Header(); header == nil {
				return io.EOF
			}
			return nil
		}},
		{"grpc-watch", func(t *testing.T, addr string) (err error) {
			watch := unreadRPC(t, addr, "Watch", &pb.WatchRequest{})
			for e := new(pb.WatchResponse); err == nil && e.Event != pb.WatchResponse_PUT; {
				err = watch.RecvMsg(e)
			}
			return err
		}},
		{"http-put", func(_ *testing.T, addr string) error { return largeRequest("PUT", addr, value) }},
		{"grpc-put", func(t *testing.T, addr string) error {
			return unreadRPC(t, addr, "Put", put).RecvMsg(new(pb.PutResponse))
		}},
	} {
		t.Run(load.name, func(t *testing.T) { measureCrowd(t, binary, dev.Ready.Scheduler, load.call) })
	}
}

func measureCrowd(t *testing.T, binary, scheduler string, call func(t *testing.T, addr string) error) {
	offset, err := process.FreeOffset(0)
	require.NoError(t, err)
	addr := process.Loopback(process.GatewayPort + offset)
	p, err := process.Start(process.Command{Name: "gateway", Dir: t.TempDir(), Path: binary, Args: []string{
		"gateway", "--addr", addr, "--scheduler", scheduler, "--set", fmt.Sprintf("gateway.memory-limit=%dMiB", crowdMemory>>20),
	}})
	require.NoError(t, err)
	defer func() { assert.NoError(t, p.Kill()) }()
	wait.Until(t, "the gateway serves", func() bool { return largeRequest("GET", addr, "") == nil })

	var clients sync.WaitGroup
	var served atomic.Int64
	var first sync.Once
	for range *crowd {
		clients.Go(func() {
			if err := call(t, addr); err != nil {
				first.Do(func() { t.Log("the first error:", err) })
			} else {
				served.Add(1)
			}
		})
	}
	clients.Wait()
	peak, err := process.PeakMemory(p.PID())
	require.NoError(t, err)
	t.Logf("%d of %d served, peak resident memory %d MiB", served.Load(), *crowd, peak>>20)
	assert.Positive(t, served.Load())
	if !strings.HasSuffix(t.Name(), "watch") { // the limit does not count what a watch has received
		assert.Less(t, peak, int64(crowdMemory))
	}
}

// largeRequest calls the key k, and discards the response.
func largeRequest(method, addr, body string) error {
	request, err := http.NewRequest(method, "http://"+addr+"/v1/kv/k", strings.NewReader(body))
	if err != nil {
		return err
	}
	response, err := network.HTTPClient(nil).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		return fmt.Errorf("status %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
