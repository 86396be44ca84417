package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/network"
)

// listen opens a port. key is the setting that has its address.
func listen(o Options, m *metrics, key, addr string) (*portmux.Mux, error) {
	l, err := network.Listen(addr, o.Logger)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, errcode.New(errcode.PortInUse, key+": "+addr+" is in use")
	} else if err != nil {
		return nil, fmt.Errorf("%s: %v", key, err) // wrapped, it would count as a server that does not respond
	}
	l = &limited{
		Listener: l, log: o.Logger, metrics: m,
		limit: int64(cmp.Or(o.MaxConnections, defaultConnections)), warning: rate.Sometimes{Interval: time.Minute},
	}
	secure, err := o.TLS.Listener(l, o.Logger, "http/1.1", "h2")
	if err != nil {
		_ = l.Close() // nothing was served
		return nil, err
	}
	return portmux.New(secure), nil
}

// limited closes connections beyond a limit. Left in the kernel's queue, their clients would hang
// instead of trying another gateway.
type limited struct {
	net.Listener
	limit   int64
	log     *slog.Logger
	metrics *metrics
	warning rate.Sometimes
}

func (l *limited) Accept() (net.Conn, error) {
	for open := &l.metrics.connections; ; {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if open.Add(1) <= l.limit { // all ports share the limit
			return &counted{conn, sync.OnceFunc(func() { open.Add(-1) })}, nil
		}
		open.Add(-1)
		l.metrics.refused.Inc()
		l.warning.Do(func() {
			l.log.Warn("connections are refused: raise gateway.max-connections, or add a gateway", "limit", l.limit)
		})
		_ = conn.Close() // nothing was served
	}
}

type counted struct {
	net.Conn
	release func()
}

func (c *counted) Close() error {
	c.release()
	return c.Conn.Close()
}
