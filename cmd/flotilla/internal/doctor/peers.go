package doctor

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
)

// contact is the result of a call to a peer.
type contact struct {
	err       error
	resolved  bool
	remote    bool         // its address is not a loopback address
	connected bool         // by TCP
	clock     clockReading // zero unless it has sent its time
}

// callPeer tries HTTP first, because the response has the peer's time. A store's main port speaks
// only gRPC.
func callPeer(ctx context.Context, secure *security.TLS, peer setting) contact {
	addr := peer.value
	var resolved, remote, connected atomic.Bool // a dial can outlive its request
	clock, err := callHTTP(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectStart: func(_, to string) {
			resolved.Store(true)
			remote.Store(isRemote(hosts.NameOf(to)))
		},
		ConnectDone: func(_, _ string, err error) { connected.CompareAndSwap(false, err == nil) },
	}), secure, addr)
	if err != nil && connected.Load() && ctx.Err() == nil && !isHandshake(err) {
		if second := callGRPC(ctx, secure, addr, nil); second == nil || isHandshake(second) {
			err = second
		} else if !secure.Enabled() && speaksTLS(ctx, addr) {
			err = errWantsTLS
		}
	}
	if err == nil && (peer.key == "pd.endpoints" || peer.key == "join") {
		// A scheduler that has no leader yet may fail in other ways.
		role := callGRPC(ctx, secure, addr, askMembers)
		if grpcstatus.Code(role) == codes.Unimplemented || role == errNoGRPC && ctx.Err() == nil {
			err = errNoScheduler
		}
	}
	return contact{err, resolved.Load(), remote.Load(), connected.Load(), clock}
}

var (
	errWantsTLS    = &security.HandshakeError{Why: "it uses TLS, and this server does not", Ours: true}
	errNoGRPC      = errors.New("no gRPC connection")
	errNoScheduler = errors.New("it responds, but is not a scheduler's client port")
)

func askMembers(ctx context.Context, conn *grpc.ClientConn) error {
	_, err := pdpb.NewPDClient(conn).GetMembers(ctx, &pdpb.GetMembersRequest{})
	return err
}

// speaksTLS reports whether a server presents a certificate. A store with TLS closes a plaintext
// connection without giving a reason.
func speaksTLS(ctx context.Context, addr string) bool {
	_, err := getLive(ctx, network.HTTPClient(&tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}), "https", addr)
	return errors.As(err, new(*tls.CertificateVerificationError))
}

func isHandshake(err error) bool { return errors.As(err, new(*security.HandshakeError)) }

func callHTTP(ctx context.Context, secure *security.TLS, addr string) (r clockReading, err error) {
	client, err := secure.HTTPClient(nil)
	if err != nil {
		return r, err
	}
	if secure.Enabled() {
		return getLive(ctx, client, "https", addr)
	}
	return getLive(ctx, client, "http", addr)
}

// getLive accepts a response with any status, and follows no redirect.
func getLive(ctx context.Context, client *http.Client, scheme, addr string) (r clockReading, err error) {
	defer client.CloseIdleConnections()
	target := url.URL{Scheme: scheme, Host: addr, Path: "/livez"}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return r, err
	}
	r.sent = time.Now()
	response, err := client.Transport.RoundTrip(request)
	if err != nil {
		return r, err
	}
	defer func() { _ = response.Body.Close() }() // it is only read
	r.received = time.Now()
	if response.StatusCode == http.StatusBadRequest && response.TLS == nil {
		if text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)); bytes.Contains(text, []byte(phrase.HTTPS)) {
			return r, errWantsTLS
		}
	}
	r.theirs, _ = http.ParseTime(response.Header.Get("Date")) // zero without the header
	return r, nil
}

// callGRPC opens a connection, and makes the call unless it is nil.
func callGRPC(ctx context.Context, secure *security.TLS, addr string, call func(context.Context, *grpc.ClientConn) error) (err error) {
	credentials := security.Plaintext()
	if secure.Enabled() {
		if credentials, err = secure.Credentials(nil); err != nil {
			return err
		}
	}
	conn, err := network.Dial(addr, grpc.WithTransportCredentials(credentials))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // no call is in progress
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state) {
			if why := security.Failure(credentials); why != nil {
				return why
			}
			return errNoGRPC
		}
	}
	if call == nil {
		return nil
	}
	return call(ctx, conn)
}

// judgePeer only warns of a refused connection, because some server has to start first.
func judgePeer(peer setting, got contact) check {
	const tlsAdvice = "use TLS on all servers or on none, and compare their [security] sections; see docs/run/security.md"
	var (
		c         = check{Name: "peer", Subject: peer.value}
		timedOut  = errors.Is(got.err, context.DeadlineExceeded) || errors.Is(got.err, socketerr.TimedOut)
		handshake *security.HandshakeError
		alert     *net.OpError
	)
	switch {
	case got.err == nil:
		return c.ok("it responds")
	case got.err == errNoScheduler:
		return c.is(failed, "role", "%v", got.err).try("correct %s; a scheduler's default port is 2379", peer.key)
	case len(security.BadFiles(got.err)) > 0:
		return c.is(skipped, "unknown", "it cannot be called without this server's certificate")
	case !got.resolved:
		return c.is(failed, "unresolved", "the name does not resolve: %v", rootCause(got.err)).try(resolveAdvice, peer.key)
	case errors.Is(got.err, socketerr.ConnRefused):
		return c.is(warning, "refused", "the connection is refused, which is normal if that server has not started yet").
			try("if it is running, check %s, the address that it listens on, and the firewall", peer.key)
	case errors.As(got.err, &handshake):
		return c.is(failed, "tls", "%s", handshake.Why).try(tlsAdvice)
	case errors.As(got.err, &alert) && alert.Op == "remote error":
		return c.is(failed, "tls", "the server refuses our certificate: %v", alert.Err).try(tlsAdvice)
	case timedOut && got.connected:
		return c.is(failed, "silent", "it accepts the connection, but does not respond").try("read that server's log: it may hang, or still wait for other members")
	case timedOut:
		return c.is(failed, "silent", "its machine does not respond").try("start that machine, open the port in the firewall, or correct %s", peer.key)
	case got.connected:
		return c.is(failed, "protocol", "it accepts the connection, but responds neither to HTTP nor to gRPC").try("check the port in %s; another program may listen there", peer.key)
	}
	return c.is(failed, "unreachable", "%v", rootCause(got.err)).try("start that machine, check the routes and the firewall, or correct %s", peer.key)
}
