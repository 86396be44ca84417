package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/proto/topologypb"
)

// A view is the scheduler as one store sees it. Every call goes through; but where
// an answer tells the address of another store, or of the scheduler, it tells that
// of the link which leads there.
type view struct {
	scheme   string
	listener net.Listener
	server   *grpc.Server
	conn     *grpc.ClientConn
	links    map[string]*Link // by the address they lead to
}

// newView answers for the scheduler that a link leads to. With TLS, it shows the scheduler's
// certificate to the store, and the store's to the scheduler.
func newView(scheduler *Link, links map[string]*Link, certificates *Certificates) (*view, error) {
	scheme := "https://"
	if certificates == nil {
		scheme, certificates = "http://", &Certificates{}
	}
	asScheduler, err := certificates.Scheduler.Credentials(slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	asStore, err := certificates.Store.Credentials(slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	conn, err := grpc.NewClient("passthrough:///"+scheduler.Address(),
		grpc.WithTransportCredentials(asStore), grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	v := &view{scheme: scheme, listener: listener, conn: conn, links: links}
	v.server = grpc.NewServer(grpc.Creds(asScheduler), grpc.ForceServerCodec(rawCodec{}), grpc.UnknownServiceHandler(v.forward))
	go func() { _ = v.server.Serve(listener) }() // ends with close
	return v, nil
}

func (v *view) address() string { return v.listener.Addr().String() }

func (v *view) close() {
	v.server.Stop()
	_ = v.conn.Close() // calls end with an error, as they are meant to
}

// forward carries one call, whatever its shape.
func (v *view) forward(_ any, caller grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(caller)
	ctx, cancel := context.WithCancel(caller.Context())
	defer cancel()
	if md, ok := metadata.FromIncomingContext(ctx); ok {
		ctx = metadata.NewOutgoingContext(ctx, md)
	}
	callee, err := v.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err != nil {
		return err
	}
	go func() {
		for {
			var message raw
			if caller.RecvMsg(&message) != nil {
				_ = callee.CloseSend() // the end of the call tells more
				return
			}
			if callee.SendMsg(&message) != nil {
				return
			}
		}
	}()
	for {
		var message raw
		if err := callee.RecvMsg(&message); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := v.rewrite(method, &message); err != nil {
			return err
		}
		if err := caller.SendMsg(&message); err != nil {
			return err
		}
	}
}

// rewrite puts our addresses in the place of theirs.
func (v *view) rewrite(method string, message *raw) error {
	var answer interface {
		Unmarshal([]byte) error
		Marshal() ([]byte, error)
	}
	var change func()
	switch method {
	case "/pdpb.PD/GetMembers":
		m := new(pdpb.GetMembersResponse)
		answer, change = m, func() {
			for _, member := range append(m.Members, m.Leader) {
				if member != nil {
					member.ClientUrls = []string{v.scheme + v.address()}
				}
			}
		}
	case "/pdpb.PD/GetStore":
		m := new(pdpb.GetStoreResponse)
		answer, change = m, func() { v.redirect(m.Store) }
	case "/pdpb.PD/GetAllStores":
		m := new(pdpb.GetAllStoresResponse)
		answer, change = m, func() { v.redirect(m.Stores...) }
	case "/flotilla.topology.Topology/Watch":
		return v.rewriteWatch(message)
	default:
		return nil
	}
	if err := answer.Unmarshal(message.bytes); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	change()
	bytes, err := answer.Marshal()
	message.bytes = bytes
	return err
}

func (v *view) rewriteWatch(message *raw) (err error) {
	m := new(topologypb.WatchResponse)
	if err := proto.Unmarshal(message.bytes, m); err != nil {
		return fmt.Errorf("a response of the watch: %w", err)
	}
	for _, change := range m.Changes {
		v.redirect(change.GetStore().GetMeta())
	}
	message.bytes, err = proto.Marshal(m)
	return err
}

func (v *view) redirect(stores ...*metapb.Store) {
	for _, s := range stores {
		if link := v.links[s.GetAddress()]; link != nil {
			s.Address = link.Address()
		}
	}
}

// raw is a message that nobody looks into.
type raw struct{ bytes []byte }

type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) ([]byte, error) { return v.(*raw).bytes, nil }

func (rawCodec) Unmarshal(data []byte, v any) error {
	v.(*raw).bytes = append([]byte(nil), data...)
	return nil
}
