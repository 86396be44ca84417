package probe

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Port is an open status port. Addr and Close accept a nil Port, which is one that is disabled.
type Port struct {
	listener net.Listener
	server   *http.Server
}

// Listen opens a status port, with TLS if that is enabled. Only administrators may change
// something through it.
func Listen(addr string, tls *security.TLS, h http.Handler, log *slog.Logger) (*Port, error) {
	l, err := network.Listen(addr, log)
	if err != nil {
		return nil, err
	}
	secure, err := tls.Internal().Listener(l, log)
	if err != nil {
		_ = l.Close() // nothing was served
		return nil, err
	}
	return NewPort(secure, guard.HTTP(tls, h)), nil
}

// NewPort returns a port that passes every request on l to h.
func NewPort(l net.Listener, h http.Handler) *Port {
	return &Port{l, &http.Server{Handler: h, ConnContext: guard.ConnContext, ReadHeaderTimeout: 10 * time.Second}}
}

// Serve serves requests until the listener fails. After Close it returns nil.
func (p *Port) Serve() error {
	if err := p.server.Serve(p.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Addr returns the address of the port, empty if it is disabled.
func (p *Port) Addr() string {
	if p == nil {
		return ""
	}
	return p.listener.Addr().String()
}

// Close closes the port and its connections. It does not wait for requests.
func (p *Port) Close() {
	if p != nil {
		_ = p.server.Close()
		_ = p.listener.Close() // in case Serve has not begun
	}
}
