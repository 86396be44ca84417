package gateway

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/network"
)

// listen opens a port. key is the setting that has its address.
func listen(o Options, key, addr string) (*portmux.Mux, error) {
	l, err := network.Listen(addr, o.Logger)
	if errors.Is(err, socketerr.AddrInUse) {
		return nil, &portmux.InUse{Key: key, Addr: addr}
	} else if err != nil {
		return nil, fmt.Errorf("%s: %v", key, err) // wrapped, it would count as a server that does not respond
	}
	l = o.connections.Listen(l)
	secure, err := o.TLS.Internal().OpenListener(l, o.Logger, o.acceptsTokens, "h2", "http/1.1")
	if err != nil {
		_ = l.Close() // nothing was served
		return nil, err
	}
	return portmux.NewMixed(secure), nil
}
