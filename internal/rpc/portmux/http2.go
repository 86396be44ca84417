package portmux

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

// eagerTime is how long a suspended port waits for a request that does not await the server's preface.
const eagerTime = 250 * time.Millisecond

// IsGRPC reports whether a content type is that of gRPC, as opposed to gRPC-Web.
func IsGRPC(contentType string) bool {
	rest, found := strings.CutPrefix(contentType, "application/grpc")
	return found && (rest == "" || rest[0] == '+' || rest[0] == ';')
}

// offersHTTP1 reports whether a client has offered HTTP/1.1 in its TLS handshake.
func offersHTTP1(conn net.Conn) bool {
	secure, is := conn.(interface{ OfferedProtocols() []string })
	return is && slices.Contains(secure.OfferedProtocols(), "http/1.1")
}

// SetAdmission sets a function that sees each connection before the port sends it a preface, and so
// attracts its calls. One that is not admitted goes to the listener of gRPC without a preface, unless
// it begins with a plain request. REQUIRES: Run has not been called.
func (m *Mux) SetAdmission(admit func(net.Conn) bool) { m.admit = admit }

// sniffHTTP2 chooses the listener for a connection of HTTP/2, of which head has been read.
func (m *Mux) sniffHTTP2(conn net.Conn, head []byte) (sniffed, error) {
	// gRPC's own clients cannot speak HTTP/1.1. A general client may send anything, at any time.
	if offersHTTP1(conn) {
		return sniffed{&rewound{Conn: conn, head: head}, false}, nil
	}

	o := newOpening(conn, head)
	admitted := m.admit == nil || m.admit(conn)
	if !admitted || m.gate.tryEnter(conn) != nil {
		// Probes must be served now. Unlike most clients of gRPC, they send their request at once.
		if rpc, err := o.decide(eagerTime); err != nil || !rpc {
			return sniffed{o.replay(), false}, err
		}
		if err := m.gate.enter(conn, m.rpc.closed); err != nil {
			return sniffed{}, err
		}
	}

	rpc, err := true, error(nil)
	if admitted {
		rpc, err = o.greetAndDecide()
	}
	if err != nil || !rpc {
		m.gate.leave(conn)
		return sniffed{o.replay(), false}, err
	}
	return sniffed{&gated{o.replay(), func() { m.gate.leave(conn) }}, true}, nil
}

func (o *opening) greetAndDecide() (rpc bool, _ error) {
	if err := o.greet(); err != nil {
		return false, err
	}
	return o.decide(SniffTimeout)
}

// decide reports whether the connection is for gRPC alone. A client that sends no request in time is
// taken for one of gRPC, which may connect long before its first call.
func (o *opening) decide(patience time.Duration) (rpc bool, _ error) {
	if err := o.conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return false, err
	}

	fields, err := o.firstRequest()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return true, nil
	case errors.Is(err, errUnusual):
		return false, nil // the HTTP server serves everything, or tells the client what is wrong
	case err != nil:
		return false, err
	}

	for _, f := range fields {
		switch f.Name {
		case "content-type":
			rpc = IsGRPC(f.Value)
		case "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "forwarded", "via":
			return false, nil // a proxy, whose next request may be another client's
		}
	}
	return rpc, nil
}
