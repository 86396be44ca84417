package server_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// Callers that say nothing, or nonsense, or hang up, disturb nobody, and do not keep
// the server from ending.
func TestOddCallersAtTheDoor(t *testing.T) {
	c := config(t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	s, err := server.Start(ctx, server.Options{Config: c})
	require.NoError(t, err)
	dialTCP := func(say string) net.Conn {
		conn, err := net.Dial("tcp", s.Addr())
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = io.WriteString(conn, say)
		require.NoError(t, err)
		return conn
	}
	silent, short := dialTCP(""), dialTCP("PR")
	require.NoError(t, dialTCP("P").Close())
	odd := dialTCP("\x00\x01\x02\x03\x04\r\n\r\n")
	answer, err := io.ReadAll(odd)
	require.NoError(t, err)
	require.Contains(t, string(answer), "400 Bad Request")
	dialTCP("PRI * HTTP/2.0\r\n\r\nnonsense\r\n\r\n")

	pd := dialPD(t, s.Addr())
	_, err = pd.GetMembers(ctx, &pdpb.GetMembersRequest{})
	require.NoError(t, err)
	resp, err := http.Get("http://" + s.Addr() + "/pd/api/v1/version")
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.NoError(t, resp.Body.Close())

	require.NoError(t, s.Close(ctx), "it waits for nobody")
	for _, conn := range []net.Conn{silent, short} {
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(5*time.Second)))
		_, err := conn.Read(make([]byte, 1))

		// The kernel resets a connection that is closed before its first bytes were read.
		require.True(t, errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET), "the read returned %v", err)
	}
}

// With certificates both doors ask for them, both know who is calling, and only
// administrators change something.
func TestBothDoorsAskForCertificates(t *testing.T) {
	ca := securitytest.New(t)
	certificate := func(name string) *security.TLS {
		files := ca.Write(t, t.TempDir(), name, -time.Hour, time.Hour)
		return &files
	}
	c := config(t.TempDir())
	c.ClientURLs = "https://127.0.0.1:0"
	c.Security = *certificate("scheduler")
	c.Security.AdminCN, c.Security.PeerCN = []string{"admin"}, []string{"store"}
	s := start(t, c)

	web := func(files *security.TLS) *http.Client {
		config, err := files.HTTPClientConfig()
		require.NoError(t, err)
		return &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	}
	status := func(files *security.TLS, method, path string) int {
		req, err := http.NewRequestWithContext(t.Context(), method, "https://"+s.Addr()+path, strings.NewReader("{}"))
		require.NoError(t, err)
		resp, err := web(files).Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, 200, status(certificate("client"), "GET", "/pd/api/v1/members"))
	require.Equal(t, 403, status(certificate("client"), "POST", "/pd/api/v1/operators"))
	require.Equal(t, 403, status(certificate("store"), "DELETE", "/pd/api/v1/store/1"))
	require.Equal(t, 400, status(certificate("admin"), "POST", "/pd/api/v1/operators"))
	require.Equal(t, 404, status(certificate("admin"), "DELETE", "/pd/api/v1/store/1"))
	both, err := certificate("client").HTTPClientConfig() // curl and browsers offer HTTP/2 and HTTP/1
	require.NoError(t, err)
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: both, ForceAttemptHTTP2: true}}).Get("https://" + s.Addr() + "/pd/api/v1/members")
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, 200, resp.StatusCode)
	foreign := securitytest.New(t).Write(t, t.TempDir(), "admin", -time.Hour, time.Hour)
	_, err = web(&foreign).Get("https://" + s.Addr() + "/pd/api/v1/members")
	require.Error(t, err)
	resp, err = http.Get("http://" + s.Addr() + "/pd/api/v1/members")
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, 400, resp.StatusCode)

	call := func(files *security.TLS) error {
		creds, err := files.Credentials(nil)
		require.NoError(t, err)
		conn, err := grpc.NewClient("passthrough:///"+s.Addr(), grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
		require.NoError(t, err)
		defer conn.Close()
		resp, err := pdpb.NewPDClient(conn).AllocID(t.Context(), &pdpb.AllocIDRequest{Header: &pdpb.RequestHeader{ClusterId: s.ClusterID()}})
		if err == nil {
			require.NotZero(t, resp.Id)
		}
		return err
	}
	require.NoError(t, call(certificate("store")))
	require.ErrorContains(t, call(certificate("client")), "only for peer")
	require.Error(t, call(&foreign))
}
