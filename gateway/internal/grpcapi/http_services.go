package grpcapi

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// registrar gives each service to gRPC's own server, and to the calls that come through net/http.
type registrar struct{ *Server }

func (r registrar) GetServiceInfo() map[string]grpc.ServiceInfo { return r.grpc.GetServiceInfo() }

func (r registrar) RegisterService(desc *grpc.ServiceDesc, service any) {
	prefix, streams := "/"+desc.ServiceName+"/", *desc
	streams.Methods, streams.Streams = nil, slices.Clone(desc.Streams)
	for _, m := range desc.Methods {
		guarded := r.guardUnary(prefix, m)
		streams.Streams = append(streams.Streams, guarded)
		r.handlers[prefix+m.MethodName] = func(stream grpc.ServerStream) error { return guarded.Handler(service, stream) }
	}
	r.grpc.RegisterService(&streams, service)

	for _, m := range desc.Streams {
		info := &grpc.StreamServerInfo{
			FullMethod: prefix + m.StreamName, IsClientStream: m.ClientStreams, IsServerStream: m.ServerStreams,
		}
		r.handlers[info.FullMethod] = func(stream grpc.ServerStream) error {
			return r.guardStream(service, stream, info, m.Handler)
		}
	}
}

// ServeWeb runs web on l as ServeMixed does, with this server's services.
func (s *Server) ServeWeb(web *http.Server, l net.Listener) error {
	return ServeMixed(web, l, MixedOptions{
		Handler: s.dispatch, Connections: s.service.Connections(), Logger: s.o.Logger,
		Stall: s.o.Stall, MaxStreams: maxStreams, MaxReceive: maxSmall,
	})
}

// dispatch serves a call that has come through net/http.
func (s *Server) dispatch(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	handle := s.handlers[name]
	switch {
	case handle == nil:
		return s.guardStream(nil, stream, &grpc.StreamServerInfo{FullMethod: name}, s.rejectUnknown)
	case strings.HasPrefix(name, kvMethods):
		return handle(stream)
	}

	// Only their clients would end the streams of health and reflection, and a shutdown waits for them.
	keep := context.AfterFunc(s.stopped, stream.(*httpStream).cancel)
	err := handle(stream)
	if !keep() && err != nil {
		return status.Error(codes.Unavailable, "the gateway is stopping: use another")
	}
	return err
}
