package node

import (
	"context"
	"log/slog"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/network"
)

// Host replaces parts of the machine that a store runs on, for tests. The zero value is the real one.
type Host struct {
	// Listen opens the port for clients and other stores.
	Listen func(addr string) (net.Listener, error)

	// Dial connects to the scheduler and to other stores.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// FS holds the Raft log, the snapshots and the engine, which must be pebble. The small files
	// at the top of the data directory stay on the real file system.
	FS vfs.FS

	// Clock is the time by which values expire and timestamps are judged. Raft and its leases
	// keep the real time.
	Clock env.Env
}

func (h Host) listen(addr string, log *slog.Logger) (net.Listener, error) {
	if h.Listen == nil {
		return network.Listen(addr, log)
	}
	return h.Listen(addr)
}

func (h Host) dialOptions() []grpc.DialOption {
	if h.Dial == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithContextDialer(h.Dial)}
}

func (h Host) files() vfs.FS {
	if h.FS == nil {
		return vfs.Default
	}
	return h.FS
}
