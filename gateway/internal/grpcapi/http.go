package grpcapi

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/security/guard"
)

// frameBytes is HTTP/2's default. net/http would keep a buffer of up to 1 MiB for each connection.
const frameBytes = 16 << 10

// MixedOptions configure ServeMixed. All are required.
type MixedOptions struct {
	Handler     grpc.StreamHandler // serves every call of gRPC; its first argument is nil
	Connections *core.Connections
	Logger      *slog.Logger
	Stall       time.Duration // allowed for each piece of a message
	MaxStreams  int           // requests and calls of one connection
	MaxReceive  int           // bytes of a message that is read with RecvMsg
}

// ServeMixed runs web on l, and adds HTTP/2 and the calls of gRPC that come over it. web must not have
// been started, must not have a ReadTimeout, and is stopped as usual. With TLS, the
// connections must have made their handshake.
func ServeMixed(web *http.Server, l net.Listener, o MixedOptions) error {
	web.Protocols = new(http.Protocols)
	web.Protocols.SetHTTP1(true)
	web.Protocols.SetUnencryptedHTTP2(true) // see concealed

	web.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: o.MaxStreams, MaxReadFrameSize: frameBytes,
		SendPingTimeout: time.Minute, WriteByteTimeout: o.Stall,

		// net/http renews the window of a connection only when a handler reads. With a smaller one,
		// the requests that wait for memory would hold up those that have it, and could free it.
		MaxReceiveBufferPerStream: window, MaxReceiveBufferPerConnection: o.MaxStreams * window,
	}

	describe := web.ConnContext
	web.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		c := conn.(*concealed)
		return context.WithValue(describe(ctx, c.Conn), connKey{}, c)
	}
	web.Handler = mixedHandler{web.Handler, &o}
	return web.Serve(concealing{l})
}

// concealed hides a connection's TLS. net/http serves HTTP/2 only on a *tls.Conn whose first bytes
// are unread, or on a connection without the method ConnectionState.
type concealed struct {
	net.Conn
	state *tls.ConnectionState // nil without TLS

	identify func() (Connection, error) // returns a copy, whose Disconnect the call replaces
	unknown  core.Slots                 // for the requests of HTTP/2, until the connection has a share
}

type connKey struct{}

type concealing struct{ net.Listener }

func (l concealing) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	c := &concealed{Conn: conn, unknown: make(core.Slots, maxUnknownRequests)}
	c.identify = sync.OnceValues(func() (Connection, error) {
		_, info, err := identifier{}.ServerHandshake(conn)
		if err != nil {
			return Connection{}, err
		}
		return *info.(*Connection), nil
	})
	if secure, is := conn.(guard.Secured); is {
		c.state = new(secure.ConnectionState())
	}
	return c, nil
}

// mixedHandler tells the calls of gRPC from other requests.
type mixedHandler struct {
	web http.Handler
	o   *MixedOptions
}

func (h mixedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(connKey{}).(*concealed)
	r.TLS = conn.state

	switch isCall := r.Method == http.MethodPost && portmux.IsGRPC(r.Header.Get("Content-Type")); {
	case r.ProtoMajor == 2:
		h.serveHTTP2(w, r, conn, isCall)
	case !isCall:
		h.web.ServeHTTP(w, r)
	default:
		control, deadline := http.NewResponseController(w), time.Now().Add(h.o.Stall)
		_, _ = control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline) // or the client has gone
		w.Header().Set("Connection", "close")
		http.Error(w, "gRPC needs HTTP/2: let the client, and every proxy between, use it", http.StatusHTTPVersionNotSupported)
	}
}
