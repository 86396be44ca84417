package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/security/guard"
)

// ListenOnLoopback opens the port that the flag --addr names. If addr is not a loopback address,
// the error ends with alternative.
func ListenOnLoopback(addr, alternative string) (net.Listener, error) {
	if err := guard.CheckBinding(addr, false, false); errors.As(err, new(*guard.UnsafeBinding)) {
		return nil, Usage(fmt.Errorf("--addr %s is not a loopback address: %s", addr, alternative))
	} else if err != nil {
		return nil, Usage(fmt.Errorf("--addr %q is not host:port, such as 127.0.0.1:8080", addr))
	}

	l, err := net.Listen("tcp", addr)
	switch {
	case errors.Is(err, socketerr.AddrInUse):
		return nil, Advise(errcode.New(errcode.PortInUse, "--addr "+addr+" is in use"), "another port, or port 0")
	case err != nil:
		return nil, Usage(fmt.Errorf("--addr %s: %v", addr, err))
	}
	return l, nil
}

// ServeHTTP serves a browser's requests until ctx ends.
func ServeHTTP(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // streams have no end of their own
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
