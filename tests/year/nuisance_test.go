//go:build linux

package year

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// The nuisance is restarted, as if it had run out of memory, when it has leaked so many clients.
const leakedClients = 300

// The nuisance opens a new client for everything that it does, and closes none. It writes large values,
// lists them all, never reads its watches, and tries to read Kubernetes's keys.
type nuisance struct {
	*site
	crew   *crew
	tls    *tls.Config
	leaked []*grpc.ClientConn
	turn   int

	written atomic.Int64 // bytes, in all clusters
	denials atomic.Int64 // since the start
}

func newNuisance(s *site) *nuisance { return &nuisance{site: s} }

func (n *nuisance) start() {
	n.tls, n.crew = n.certificate("nuisance"), newCrew(n.t)
	n.crew.repeat("the nuisance", 400*time.Millisecond, n.misbehave)
}

func (n *nuisance) stop() {
	wait.Until(n.t, "the nuisance has written, and has been denied", func() bool { return n.written.Load() > 0 && n.denials.Swap(0) > 0 })
	n.crew.stop()
	n.closeAll()
}

func (n *nuisance) closeAll() {
	for _, conn := range n.leaked {
		_ = conn.Close()
	}
	n.leaked = nil
}

// leak returns a connection that takes only 64 KiB of an unread response.
func (n *nuisance) leak(app string) (*grpc.ClientConn, error) {
	if len(n.leaked) >= leakedClients {
		n.closeAll()
	}

	hosts := n.presentHosts()
	conn, err := grpc.NewClient(fmt.Sprintf("%s:%d", hosts[n.turn%len(hosts)], ports[app]),
		grpc.WithTransportCredentials(credentials.NewTLS(n.tls)), grpc.WithStaticStreamWindowSize(64<<10))
	if err == nil {
		n.leaked = append(n.leaked, conn)
	}
	return conn, err
}

func (n *nuisance) misbehave(ctx context.Context) error {
	n.turn++
	habits := []func(context.Context) error{n.freezeWatch, attempt(n.write), n.freezeWatch, attempt(n.list), attempt(n.trespass)}
	return habits[n.turn%len(habits)](ctx)
}

func (n *nuisance) freezeWatch(ctx context.Context) error {
	conn, err := n.leak("nuisance")
	if err != nil {
		return err
	}
	defer time.AfterFunc(attemptTime, func() { _ = conn.Close() }).Stop()

	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	all := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	return stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: all}})
}

func (n *nuisance) write(ctx context.Context) error {
	conn, err := n.leak("nuisance")
	if err != nil {
		return err
	}

	value := make([]byte, 128<<10)
	_, _ = rand.Read(value) // it never fails
	_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "large/", n.turn%23), Value: value})
	if err == nil {
		n.written.Add(int64(len(value)))
	}
	return err
}

func (n *nuisance) list(ctx context.Context) error {
	conn, err := n.leak("nuisance")
	if err == nil {
		_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	}
	return err
}

func (n *nuisance) trespass(ctx context.Context) error {
	conn, err := n.leak("kube")
	if err != nil {
		return err
	}

	_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/registry/")})
	switch grpcstatus.Code(err) {
	case codes.OK:
		n.t.Errorf("the nuisance has read at %s, which is Kubernetes's port", conn.Target())
	case codes.PermissionDenied:
		n.denials.Add(1)
		return nil
	}
	return err
}
