package network_test

import (
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/network"
)

// proxy is what the environment names for this whole test: Go reads it once.
var proxy net.Listener

func TestMain(m *testing.M) {
	var err error
	if proxy, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		panic(err)
	}
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY"} {
		os.Setenv(name, "http://"+proxy.Addr().String())
	}
	os.Exit(m.Run())
}

func TestMembersAreNotReachedThroughTheProxy(t *testing.T) {
	asked := make(chan struct{}, 100)
	go func() {
		for {
			c, err := proxy.Accept()
			if err != nil {
				return
			}
			asked <- struct{}{} // before the caller can notice the end of its connection
			c.Close()
		}
	}()

	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(l)
	defer server.Stop()
	_, port, err := net.SplitHostPort(l.Addr().String())
	require.NoError(t, err)
	addr := "0.0.0.0:" + port // this machine; Go uses a proxy for all that is not called loopback

	check := func(conn *grpc.ClientConn, err error) error {
		require.NoError(t, err)
		defer conn.Close()
		_, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		return err
	}
	plaintext := grpc.WithTransportCredentials(insecure.NewCredentials())
	require.NoError(t, check(network.Dial(addr, plaintext)))

	page, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	web := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Minute}
	go web.Serve(page)
	defer web.Close()
	_, port, err = net.SplitHostPort(page.Addr().String())
	require.NoError(t, err)
	response, err := network.HTTPClient(nil).Get("http://0.0.0.0:" + port)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())

	require.Empty(t, asked, "the proxy was asked")
	require.Error(t, check(grpc.NewClient("passthrough:///"+addr, plaintext)), "without Dial the proxy is asked")
	require.NotEmpty(t, asked)
}
