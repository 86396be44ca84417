package guard

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
)

// Access is the class of callers that may call a method.
type Access uint8

// The classes of callers. The zero value admits none.
const (
	Nobody Access = iota
	Anyone        // every client that may connect
	Client        // users' programs
	Peer          // other members of the cluster
	Admin         // operators
)

// String returns the class in texts and tables.
func (a Access) String() string {
	switch a {
	case Anyone:
		return "anyone"
	case Client:
		return "client"
	case Peer:
		return "peer"
	case Admin:
		return "admin"
	}
	return "nobody"
}

// Policy authorizes calls by method. It rejects a method that it does not list, so that a new
// one cannot be open by accident.
type Policy struct {
	methods map[string]Access // full method names, "/package.Service/Method"
	tls     *security.TLS
}

// NewPolicy joins tables; a method that is in two of them keeps the last line.
func NewPolicy(tls *security.TLS, tables ...map[string]Access) *Policy {
	p := &Policy{methods: make(map[string]Access), tls: tls}
	for _, t := range tables {
		maps.Copy(p.methods, t)
	}
	return p
}

// CommonMethods returns the methods that every server has.
func CommonMethods() map[string]Access {
	return map[string]Access{
		"/grpc.health.v1.Health/Check":                                   Anyone,
		"/grpc.health.v1.Health/List":                                    Anyone,
		"/grpc.health.v1.Health/Watch":                                   Anyone,
		"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      Anyone,
		"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": Anyone,
	}
}

// Methods returns the sorted full names of the services' methods.
func Methods(services map[string]grpc.ServiceInfo) (names []string) {
	for service, info := range services {
		for _, m := range info.Methods {
			names = append(names, "/"+service+"/"+m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// UnknownMethods is the warning of a server for which Missing returns any method.
const UnknownMethods = "the libraries of this program define methods that have no access policy: calls of them are rejected"

// Missing returns the sorted registered methods without an entry. A program that embeds a server
// has some if its gRPC, kvproto or etcd is newer than the one in go.mod.
func (p *Policy) Missing(services map[string]grpc.ServiceInfo) []string {
	return slices.DeleteFunc(Methods(services), func(name string) bool { return p.methods[name] != Nobody })
}

// Unary returns the interceptor for unary calls.
func (p *Policy) Unary() grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		if err := p.check(ctx, info.FullMethod); err != nil {
			return nil, err
		}
		return handler(ctx, req)
	}
}

// Stream returns the interceptor for streams.
func (p *Policy) Stream() grpc.StreamServerInterceptor {
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		if err := p.check(stream.Context(), info.FullMethod); err != nil {
			return err
		}
		return handler(srv, stream)
	}
}

func (p *Policy) check(ctx context.Context, method string) error {
	access := p.methods[method]
	err := p.allow(ctx, method, access)
	if caller, ok := peer.FromContext(ctx); ok && err == nil && access == Peer {
		network.KeepMember(caller.Addr)
	}
	return err
}

func (p *Policy) allow(ctx context.Context, method string, access Access) error {
	if access == Nobody {
		return status.Errorf(codes.PermissionDenied, "method %s: no policy allows it", method)
	}
	if p.tls == nil || !p.tls.Enabled() {
		return nil
	}
	name, ok := Identity(ctx)
	if !ok {
		return status.Errorf(codes.Unauthenticated, "method %s: no client certificate", method)
	}
	if !allows(p.tls, name, access) {
		return status.Errorf(codes.PermissionDenied, "method %s: only for %s", method, access)
	}
	return nil
}

// CallAllowed reports whether the sender of a gRPC call is of the wanted class. Without TLS, every
// sender is.
func CallAllowed(ctx context.Context, t *security.TLS, wanted Access) bool {
	return (&Policy{tls: t}).allow(ctx, "", wanted) == nil
}

// Identity returns the common name of the verified certificate of a gRPC call, if it has one.
func Identity(ctx context.Context) (string, bool) {
	caller, ok := peer.FromContext(ctx)
	if !ok {
		return "", false
	}
	info, ok := caller.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.VerifiedChains) == 0 || len(info.State.VerifiedChains[0]) == 0 {
		return "", false
	}
	return info.State.VerifiedChains[0][0].Subject.CommonName, true
}

// allows reports whether an identity that may connect is of the wanted class.
func allows(t *security.TLS, name string, wanted Access) bool {
	mayBeOfOtherSite := t.PairCAPath != "" && name == certinfo.ClientName
	if mayBeOfOtherSite || slices.Contains(t.GatewayCN, name) { // even if the other lists are empty
		return wanted != Peer && wanted != Admin
	}
	if slices.Contains(t.SchedulerCN, name) {
		return true
	}
	switch wanted {
	case Peer:
		return len(t.PeerCN) == 0 || slices.Contains(t.PeerCN, name)
	case Admin:
		return len(t.AdminCN) == 0 || slices.Contains(t.AdminCN, name)
	}
	return true
}
