package roles

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The outcomes of a request. One that passes may still fail, because it is empty or malformed.
const (
	passes       = "passes"
	denied       = "is denied"
	noConnection = "cannot connect"
)

// caller is one role. A nil configuration is plaintext.
type caller struct {
	name, column string
	tls          *tls.Config
}

func (c *cluster) callers() []caller {
	t := c.t
	config := func(files security.TLS) *tls.Config {
		config, err := files.HTTPClientConfig()
		require.NoError(t, err)
		return config
	}
	c.Issue("stranger", pkix.Name{CommonName: "stranger"}, time.Hour)
	c.Issue("expired", pkix.Name{CommonName: "scheduler"}, -time.Minute)
	bare := config(c.Certs.Config("client"))
	bare.Certificates = nil
	foreign, theirs := bare.Clone(), config(securitytest.New(t).Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour))
	foreign.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &theirs.Certificates[0], nil }
	all := []caller{
		{"plaintext", "others", nil}, {"no certificate", "others", bare}, {"foreign authority", "others", foreign},
		{"unlisted name", "others", c.tlsOf("stranger")}, {"expired", "others", c.tlsOf("expired")},
	}
	for _, role := range authority.Roles {
		all = append(all, caller{string(role), string(role), config(c.Certs.Config(string(role)))})
	}
	return all
}

// wants returns the outcome that the table promises.
func (who caller) wants(t *testing.T, r *row) string {
	allowed, listed := r.allows[who.column]
	require.True(t, listed, "the table has no column %s", who.column)
	switch {
	case allowed:
		return passes
	case who.column == "others" || r.port == "peer":
		return noConnection
	}
	return denied
}

func (who caller) dial(t *testing.T, addr string) *grpc.ClientConn {
	creds := insecure.NewCredentials()
	if who.tls != nil {
		creds = credentials.NewTLS(who.tls)
	}
	conn, err := network.Dial(addr, grpc.WithTransportCredentials(creds))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// call sends an empty message to a method of any kind.
func call(ctx context.Context, conn *grpc.ClientConn, method string) (outcome string, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait.Deadline)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if ctx.Err() != nil {
		return "hangs", err
	} else if err != nil {
		return noConnection, err
	}
	_ = stream.SendMsg(new(emptypb.Empty)) // RecvMsg has the status
	_ = stream.CloseSend()
	err = stream.RecvMsg(new(emptypb.Empty))
	switch s := status.Convert(err); {
	case ctx.Err() != nil:
		return "hangs", err
	case s.Code() == codes.Unauthenticated, s.Code() == codes.PermissionDenied && strings.HasPrefix(s.Message(), "method "): // not a denied key
		return denied, err
	}
	return passes, err
}

var wildcard = regexp.MustCompile(`\{.*?\}`)

// request sends a malformed body to a route, for an object that does not exist.
func (who caller) request(ctx context.Context, web *http.Client, addr, route string) (outcome string, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait.Deadline)
	defer cancel()
	method, target, _ := strings.Cut(wildcard.ReplaceAllString(route, "999999"), " ")
	scheme := "https://"
	if who.tls == nil {
		scheme = "http://"
	}
	target += map[string]string{"/debug/pprof/profile": "?seconds=1", "/debug/pprof/trace": "?seconds=0.001"}[target] // the shortest
	req, err := http.NewRequestWithContext(ctx, method, scheme+addr+target, strings.NewReader("!"))
	if err != nil {
		return "is malformed", err
	}
	resp, err := web.Do(req)
	if ctx.Err() != nil {
		return "hangs", err
	} else if err != nil {
		return noConnection, err
	}
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") == "text/event-stream" { // it has no end
		return passes, nil
	}
	body, err := io.ReadAll(resp.Body) // to its end, so that the connection serves the next request
	err = errors.Join(fmt.Errorf("%s: %.200q", resp.Status, body), err)
	switch {
	case strings.Contains(string(body), "HTTP request to an HTTPS server"):
		return noConnection, err
	case resp.StatusCode == http.StatusForbidden:
		return denied, err
	}
	return passes, err
}

// etcdRoutes are the handlers of etcd's peer port. One TLS handshake guards them all.
var etcdRoutes = []string{
	"POST /raft", "GET /raft/probing", "GET /raft/stream/message/1", "POST /raft/snapshot", "POST /leases", "POST /leases/internal",
	"GET /members", "POST /members/promote/1", "GET /members/hashkv", "GET /downgrade/enabled", "GET /version",
}

func TestEveryRoleTriesEverything(t *testing.T) {
	t.Parallel()
	c, rows := startCluster(t), readTable(t)
	storeRoutes, memberRoutes := securitytest.Routes(t, "../../internal/probe", "../../kv/server"), securitytest.Routes(t, "../../internal/probe", "../../scheduler/api")
	ports := []struct {
		kind            rig.Port
		of              int    // how many of them are tried
		name            string // in the table, for gRPC
		methods, routes []string
	}{
		{rig.StorePort, 1, "store", c.Stores[0].Methods(), nil},
		{rig.StoreStatusPort, 1, "", nil, storeRoutes},
		{rig.SchedulerPort, size, "scheduler", c.Schedulers[0].Methods(), memberRoutes}, // the leader's and the followers'
		{rig.SchedulerStatusPort, size, "", nil, memberRoutes},
		{rig.PeerPort, size, "peer", nil, etcdRoutes},
	}
	tried := 0
	var profiles sync.WaitGroup
	defer profiles.Wait()
	for _, who := range c.callers() {
		web := network.HTTPClient(who.tls)
		t.Cleanup(web.CloseIdleConnections)
		for _, p := range ports {
			for i := range p.of {
				addr := c.Addr(p.kind, i)
				conn := who.dial(t, addr)
				for _, method := range p.methods {
					want := who.wants(t, rows.find(t, p.name, path.Base(method)))
					got, err := call(t.Context(), conn, method)
					assert.Equal(t, want, got, "%s calls %s on %s: %v", who.name, method, holder(p.kind, i), err)
					if p.kind == rig.SchedulerPort { // the next member sees this one's certificate
						got, err = call(metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", c.Addr(rig.SchedulerPort, (i+1)%size)), conn, method)
						assert.Equal(t, want, got, "%s has %s forward %s: %v", who.name, holder(p.kind, i), method, err)
						tried++
					}
				}
				refused := false
				for _, route := range p.routes {
					port, method := "HTTP", strings.Fields(route)[0]
					if p.kind == rig.PeerPort {
						port = p.name
					}
					if strings.Contains(route+"/", "/flotilla/keys/") {
						method = "keys"
					} else if strings.Contains(route, "/flotilla/access") {
						method = "access"
					}
					want := who.wants(t, rows.find(t, port, method))
					if want == noConnection && refused {
						continue // the handshake fails before the server learns the route
					}
					refused, tried = want == noConnection, tried+1
					try := func() {
						got, err := who.request(t.Context(), web, addr, route)
						assert.Equal(t, want, got, "%s requests %s on %s (%s): %v", who.name, route, holder(p.kind, i), addr, err)
					}
					if route == "GET /debug/pprof/profile" {
						profiles.Go(try) // it takes a second
					} else {
						try()
					}
				}
				if p.kind == rig.PeerPort { // it has no gRPC, for any role
					got, err := call(t.Context(), conn, "/etcdserverpb.KV/Range")
					assert.Equal(t, noConnection, got, "%s calls etcd on the peer port: %v", who.name, err)
				}
				tried += len(p.methods)
			}
		}
	}
	require.Empty(t, rows.untried(), "the table lists methods that do not exist")
	t.Logf("%d requests", tried)
}

// A store that is asked to destroy a range calls the leader's store, with the certificate that it
// read last.
func TestStoresDestroyARangeWhileTheirKeysAreBroken(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	kv := c.As("client").KV(client.Options{})
	for i := range size {
		require.NoError(t, put(t.Context(), kv, fmt.Sprint("key", i)))
		c.breakPair(rig.StoreName(i), 0)
	}
	for i := range size { // two of them do not lead
		store := tikvpb.NewTikvClient(c.As("client").Dial(c.Addr(rig.StorePort, i)))
		answer, err := store.UnsafeDestroyRange(c.context(), &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: fmt.Append(nil, "key", i), EndKey: fmt.Append(nil, "key", i+1)})
		require.NoError(t, err)
		require.Empty(t, answer.Error)
		require.Equal(t, size-1-i, keys(t, kv, "key", "kez"))
	}
}
