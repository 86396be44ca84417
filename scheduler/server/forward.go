package server

import (
	"context"
	"io"
	"math"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/security/guard"
)

// A client that cannot reach the leader sends its calls to a follower, and names the leader in
// their metadata. The follower checks the caller's role, and passes the call on without that
// metadata, so it travels one hop.

const (
	forwardedHost = "pd-forwarded-host"

	maxForwarded     = 1024        // calls and HTTP requests at a time
	maxRelayed       = 16384       // streams, which are mostly idle
	forwardTimeout   = time.Minute // of all but streams
	maxResponseBytes = math.MaxInt32
)

var forwardedServices = []string{"/pdpb.PD", "/keyspacepb.Keyspace", "/flotilla.Scheduler"}

// forwardTo returns the member's address that a call names, or "" if this member serves the call.
// Clients of 2022 and 2023 name a member in every call, even the one they are connected to.
func (s *Server) forwardTo(ctx context.Context, method string) string {
	host := metadata.ValueFromIncomingContext(ctx, forwardedHost)
	if len(host) == 0 || member.Authority(host[0]) == member.Authority(s.clientURL) || !slices.Contains(forwardedServices, path.Dir(method)) {
		return ""
	}
	if _, known := offered()[method]; !known { // this release does not know which role a later one demands
		return ""
	}
	return member.Authority(host[0])
}

// forward runs do, unless too many run already. Its context ends when this member closes.
func (s *Server) forward(ctx context.Context, running *atomic.Int64, most int64, do func(context.Context) error) error {
	defer running.Add(-1)
	if running.Add(1) > most {
		return errTooManyForwarded
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	err := do(ctx)
	if err != nil && s.ctx.Err() != nil {
		return errNotLeader
	}
	return err
}

// memberConn returns the connection to a current member.
func (s *Server) memberConn(addr string) (*grpc.ClientConn, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	var addrs []string
	for _, url := range s.member.ClientURLs() {
		addrs = append(addrs, member.Authority(url))
	}
	return s.peers.conn(addr, addrs)
}

// invoke makes a unary call at a member.
func (s *Server) invoke(ctx context.Context, addr, method string, req, resp any) error {
	conn, err := s.memberConn(addr)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.access.ForwardCall(ctx), forwardTimeout)
	defer cancel()
	return s.forward(ctx, &s.forwarded, maxForwarded, func(ctx context.Context) error { return conn.Invoke(ctx, method, req, resp) })
}

func (s *Server) forwardUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	addr := s.forwardTo(ctx, info.FullMethod)
	if addr == "" && info.FullMethod == schedulerpb.Scheduler_ReportLinks_FullMethodName {
		addr = s.leaderToPassTo(ctx)
	}
	if addr == "" {
		return next(ctx, req)
	}
	resp := new(frame)
	err := s.invoke(metadata.AppendToOutgoingContext(ctx, passedOn, "1"), addr, info.FullMethod, req, resp)
	if status.Code(err) == codes.PermissionDenied && offered()[info.FullMethod] == guard.Peer {
		// This member has admitted the store, so the leader has rejected this member's certificate.
		// The store must not take that for a final rejection of itself.
		err = status.Errorf(codes.Unavailable, "the leader rejects the calls that member %s forwards: %s; check security.cert-scheduler-cn",
			s.config.Name, status.Convert(err).Message())
	}
	return resp, err
}

func (s *Server) forwardStream(srv any, caller grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	addr := s.forwardTo(caller.Context(), info.FullMethod)
	if addr == "" && (info.FullMethod == "/pdpb.PD/QueryRegion" || info.FullMethod == topologypb.Watch) {
		addr = s.leaderToPassTo(caller.Context())
	}
	if addr == "" {
		return next(srv, caller)
	}
	conn, err := s.memberConn(addr)
	if err != nil {
		return err
	}
	return s.forward(caller.Context(), &s.relayed, maxRelayed, func(ctx context.Context) error {
		ctx = metadata.AppendToOutgoingContext(s.access.ForwardCall(ctx), passedOn, "1")
		target, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, info.FullMethod)
		if err != nil {
			return err
		}
		go func() { // ends with the caller's stream
			_ = relay(caller, target) // the other direction reports a failure
			_ = target.CloseSend()
		}()
		return relay(target, caller)
	})
}

// leaderToPassTo returns the leader's address if this member should pass on a report of links, a
// watch or a stream of look-ups. A client that may read from followers opens the last to every
// member, without metadata, and does not repeat a rejected look-up at the leader.
func (s *Server) leaderToPassTo(ctx context.Context) string {
	if s.Leading() || len(metadata.ValueFromIncomingContext(ctx, passedOn)) > 0 {
		return ""
	}
	members, err := s.members()
	if err != nil || len(members.Leader.ClientUrls) == 0 {
		return ""
	}
	return member.Authority(members.Leader.ClientUrls[0])
}

// relay copies messages until a stream ends.
func relay(from interface{ RecvMsg(any) error }, to interface{ SendMsg(any) error }) error {
	for {
		f := new(frame)
		if err := from.RecvMsg(f); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := to.SendMsg(f); err != nil {
			return err
		}
	}
}

// frame is a message that stays encoded. It has the methods that package codec calls.
type frame struct{ data []byte }

func (f *frame) Reset()                                     { f.data = nil }
func (f *frame) Size() int                                  { return len(f.data) }
func (f *frame) MarshalToSizedBuffer(b []byte) (int, error) { return copy(b, f.data), nil }

func (f *frame) Unmarshal(b []byte) error {
	f.data = slices.Clone(b)
	return nil
}
