package server

import (
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/rpc/arrival"
	"github.com/flotillakv/flotilla/kv/internal/wholemessages"
)

// wireOf returns the wire under a stream. gRPC does not promise these methods, and a program that
// embeds a store chooses its own version of gRPC.
func (s *Server) wireOf(rpc grpc.ServerStream) arrival.Wire {
	if w, ok := grpc.ServerTransportStreamFromContext(rpc.Context()).(arrival.Wire); ok {
		return w
	}
	s.wireWarning.Do(func() {
		s.log.Warn("this version of gRPC delivers only whole messages, so large frames of commands may exceed the memory limit: "+
			"build with the version in Flotilla's go.mod", "grpc", grpc.Version)
	})
	return wholemessages.New(rpc)
}

// readFrame reads a message as a frame of commands.
func readFrame(m *arrival.Message) (*frame, error) {
	data := make([]byte, m.Left)
	if _, err := io.ReadFull(m, data); err != nil {
		return nil, err
	}
	f := new(frame)
	if err := f.Unmarshal(data); err != nil {
		return nil, status.Errorf(codes.Internal, "batch commands: %v", err)
	}
	return f, nil
}
