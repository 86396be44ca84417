package newer

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Method is a unary method that the generated code of its service lacks.
type Method struct {
	newRequest func() any
	handle     grpc.UnaryHandler
}

// MethodOf returns the method that handle serves.
func MethodOf[Request, Response any](handle func(context.Context, *Request) (*Response, error)) Method {
	return Method{
		newRequest: func() any { return new(Request) },
		handle:     func(ctx context.Context, req any) (any, error) { return handle(ctx, req.(*Request)) },
	}
}

// ServerOptions returns the options of a server that has these interceptors, and serves methods
// beside the registered ones. gRPC treats every unknown method as a stream. Here the given ones
// pass the unary interceptors, and all others are Unimplemented before any interceptor sees them.
func ServerOptions(methods map[string]Method, unary []grpc.UnaryServerInterceptor, streams []grpc.StreamServerInterceptor) []grpc.ServerOption {
	serve := func(_ any, stream grpc.ServerStream) error {
		name, _ := grpc.MethodFromServerStream(stream)
		m, ok := methods[name]
		if !ok {
			return status.Errorf(codes.Unimplemented, "unknown method %s", name)
		}
		req := m.newRequest()
		if err := stream.RecvMsg(req); err != nil {
			return err
		}
		handle, info := m.handle, &grpc.UnaryServerInfo{FullMethod: name}
		for _, intercept := range slices.Backward(unary) {
			next := handle
			handle = func(ctx context.Context, req any) (any, error) { return intercept(ctx, req, info, next) }
		}
		resp, err := handle(stream.Context(), req)
		if err != nil {
			return err
		}
		return stream.SendMsg(resp)
	}
	divert := func(service any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		if service == nil { // the method is not registered
			return serve(nil, stream)
		}
		return next(service, stream)
	}
	return []grpc.ServerOption{
		grpc.UnknownServiceHandler(serve),
		grpc.ChainUnaryInterceptor(unary...),
		grpc.ChainStreamInterceptor(slices.Insert(streams, 0, divert)...),
	}
}
