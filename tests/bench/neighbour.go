package main

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/security"
)

// These are the habits of a neighbour.
const (
	leaksClients    = "leaks"
	freezesWatchers = "freezes"
	listsAlways     = "lists"
	onlyComputes    = "computes"
)

// A neighbour that lists has listedKeys values of listedBytes, and so many callers.
const listedKeys, listedBytes, listers = 2000, 16 << 10, 64

// neighbour is an application that misbehaves. It ignores all errors, as such programs do.
type neighbour struct {
	addr    string
	tls     *tls.Config
	clients int
	cores   float64
	tasks   sync.WaitGroup
}

// runNeighbour is the subcommand neighbour, which the benchmark starts as a process of its own. It prints
// a line when its load is complete, and goes on for at most half an hour.
func runNeighbour(ctx context.Context, args []string) (err error) {
	n := new(neighbour)
	flags := flag.NewFlagSet("neighbour", flag.ExitOnError)
	habit, dir := flags.String("habit", "", "what it does"), flags.String("dir", "", "its client folder")
	flags.StringVar(&n.addr, "addr", "", "host:port of its endpoint")
	flags.IntVar(&n.clients, "clients", 0, "that it leaks or freezes")
	flags.Float64Var(&n.cores, "cores", 0, "that it keeps busy")
	_ = flags.Parse(args) // it exits

	files := security.TLS{
		CAPath: filepath.Join(*dir, "ca.pem"), CertPath: filepath.Join(*dir, "cert.pem"), KeyPath: filepath.Join(*dir, "key.pem"),
	}
	if n.tls, err = files.HTTPClientConfig(); err != nil {
		return err
	}
	begin := map[string]func(context.Context) error{
		leaksClients: n.leak, freezesWatchers: n.freeze, listsAlways: n.list, onlyComputes: n.compute,
	}[*habit]
	if begin == nil {
		return fmt.Errorf("there is no habit %q", *habit)
	}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	if err := begin(ctx); err != nil {
		return err
	}
	fmt.Println("ready")
	n.tasks.Wait()
	return nil
}

// dial returns a connection that takes only 64 KiB of an unread response.
func (n *neighbour) dial() (*grpc.ClientConn, error) {
	return grpc.NewClient(n.addr, grpc.WithNoProxy(), grpc.WithTransportCredentials(credentials.NewTLS(n.tls)),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
}

func (n *neighbour) repeat(ctx context.Context, pause time.Duration, work func()) {
	n.tasks.Go(func() {
		for env.Real().Sleep(ctx, pause) == nil && ctx.Err() == nil {
			work()
		}
	})
}

// watch leaves a watch of the key open, on a new connection. It closes that only after an error.
func (n *neighbour) watch(ctx context.Context, key string) error {
	conn, err := n.dial()
	if err != nil {
		return err
	}

	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err == nil {
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}
		_ = stream.Send(&pb.WatchRequest{RequestUnion: create}) // Recv has the error
		_, err = stream.Recv()
	}
	if err != nil {
		_ = conn.Close() // or this process would run out of descriptors
	}
	return err
}

// leak opens clients until it has all or is rejected, and then tries for 50 more a second.
func (n *neighbour) leak(ctx context.Context) error {
	_ = forEach(n.clients, 16, func(int) error { return n.watch(ctx, "quiet") })
	n.repeat(ctx, 20*time.Millisecond, func() { _ = n.watch(ctx, "quiet") })
	return nil
}

// freeze keeps changing a large value whose watchers do not read, and keeps adding such watchers.
func (n *neighbour) freeze(ctx context.Context) error {
	conn, err := n.dial()
	if err != nil {
		return err
	}
	if err := forEach(n.clients, 16, func(int) error { return n.watch(ctx, "large") }); err != nil {
		return err
	}

	put := func() {
		_, _ = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 1<<20)})
	}
	put()
	n.repeat(ctx, time.Second, put)
	n.repeat(ctx, 50*time.Millisecond, func() { _ = n.watch(ctx, "large") })
	return nil
}

func (n *neighbour) list(ctx context.Context) error {
	for range listers {
		conn, err := grpc.NewClient(n.addr, grpc.WithNoProxy(), grpc.WithTransportCredentials(credentials.NewTLS(n.tls)))
		if err != nil {
			return err
		}

		all := &pb.RangeRequest{Key: []byte("listed/"), RangeEnd: []byte("listed0")}
		n.repeat(ctx, 0, func() { _, _ = pb.NewKVClient(conn).Range(ctx, all, grpc.MaxCallRecvMsgSize(1<<30)) })
	}
	return nil
}

// compute keeps each core busy for its part of every 10 ms.
func (n *neighbour) compute(ctx context.Context) error {
	const period = 10 * time.Millisecond
	busy := time.Duration(min(n.cores/float64(runtime.NumCPU()), 1) * float64(period))
	for range runtime.NumCPU() {
		n.repeat(ctx, period-busy, func() {
			for began := time.Now(); time.Since(began) < busy; {
				continue
			}
		})
	}
	return nil
}
