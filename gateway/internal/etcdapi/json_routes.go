package etcdapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	electiongw "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	lockgw "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// jsonFormat is etcd's.
var jsonFormat = &runtime.JSONPb{
	MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
	UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
}

// newJSONRoutes returns etcd's generated handlers. They must write to a *jsonExchange.
func newJSONRoutes() *runtime.ServeMux {
	mux := runtime.NewServeMux(
		runtime.WithMarshalerOption(runtime.MIMEWildcard, jsonFormat),
		runtime.WithIncomingHeaderMatcher(matchHeader),
		runtime.WithDisablePathLengthFallback(),
		runtime.WithErrorHandler(func(
			_ context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, _ *http.Request, err error,
		) {
			w.(*jsonExchange).err = err
		}),
		runtime.WithRoutingErrorHandler(func(
			_ context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, r *http.Request, _ int,
		) {
			w.(*jsonExchange).err = noJSONRoute(r)
		}),
	)

	ctx, conn := context.Background(), jsonConn{}
	err := errors.Join(
		gw.RegisterKVHandlerClient(ctx, mux, pb.NewKVClient(conn)),
		gw.RegisterLeaseHandlerClient(ctx, mux, pb.NewLeaseClient(conn)),
		gw.RegisterClusterHandlerClient(ctx, mux, pb.NewClusterClient(conn)),
		gw.RegisterMaintenanceHandlerClient(ctx, mux, pb.NewMaintenanceClient(conn)),
		gw.RegisterAuthHandlerClient(ctx, mux, pb.NewAuthClient(conn)),
		lockgw.RegisterLockHandlerClient(ctx, mux, v3lockpb.NewLockClient(conn)),
		electiongw.RegisterElectionHandlerClient(ctx, mux, v3electionpb.NewElectionClient(conn)),
	)
	if err != nil {
		panic(err) // they only add constant routes
	}
	return mux
}

// jsonConn passes the calls of the generated handlers to the services within the process. The caller
// and its memory thus stay with the call.
type jsonConn struct{}

func (jsonConn) Invoke(ctx context.Context, name string, req, reply any, _ ...grpc.CallOption) error {
	c := callOf(ctx)
	if c.method = c.endpoint.methods[name]; c.method == nil {
		return notServed(name)
	}

	headers, _ := metadata.FromOutgoingContext(ctx)
	resp, err := c.serveUnary(metadata.NewIncomingContext(ctx, headers), func(into any) error {
		shareFields(into, req)
		return nil
	})
	if err == nil {
		shareFields(reply, resp)
		c.admitted.AwaitClient()
	}
	return err
}

// NewStream is only reached by the methods that are not in jsonStreams.
func (jsonConn) NewStream(
	_ context.Context, _ *grpc.StreamDesc, name string, _ ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return nil, notServed(name)
}

// shareFields makes a shallow copy of a message.
func shareFields(to, from any) {
	target := to.(proto.Message).ProtoReflect()
	from.(proto.Message).ProtoReflect().Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		target.Set(field, v)
		return true
	})
}
