package client_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestANameThatLedToAnotherStoreIsDialledAgain(t *testing.T) {
	f := newFake(t, 2)
	var corrected atomic.Bool
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if !corrected.Swap(true) {
			addr = f.stores[2].addr
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	c := f.client(client.Options{
		Connections: 1, DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials())},
	})
	require.NoError(t, c.Put(withTimeout(t), []byte("a"), []byte("1")))
}
