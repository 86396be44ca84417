package reflection

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionalpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Register adds the reflection services v1 and v1alpha to g.
func Register(g *grpc.Server) {
	o := reflection.ServerOptions{Services: g, DescriptorResolver: resolver{protoregistry.GlobalFiles}}
	reflectionpb.RegisterServerReflectionServer(g, reflection.NewServerV1(o))
	reflectionalpha.RegisterServerReflectionServer(g, reflection.NewServer(o))
}

// resolver adds the empty option files to a registry.
type resolver struct{ *protoregistry.Files }

// FindFileByPath implements protodesc.Resolver.
func (r resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if path == "gogoproto/gogo.proto" || path == "rustproto.proto" {
		return protodesc.NewFile(&descriptorpb.FileDescriptorProto{Name: proto.String(path)}, nil)
	}
	return r.Files.FindFileByPath(path)
}
