package server

import (
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
)

// topologyService is the service of topology.proto.
type topologyService struct {
	topologypb.UnimplementedTopologyServer
	*Server
}

// topology implements api.Options.Topology.
func (s *Server) topology(atLeast uint64) *topology.Feed {
	t := s.term.Load()
	if t == nil || !t.valid() {
		return nil
	}
	if atLeast != 0 {
		t.health.dropBefore(atLeast)
	}
	return t.topology
}

// Watch serves one watcher until the term ends.
func (s topologyService) Watch(req *topologypb.WatchRequest, stream topologypb.Topology_WatchServer) error {
	if req.ClusterId == 0 {
		req.ClusterId = s.ClusterID()
	}
	t, err := s.leading(&pdpb.RequestHeader{ClusterId: req.ClusterId})
	if err != nil {
		return err
	}
	w, err := t.topology.Watch(req, 0, func() *keyspace.Mask { return s.access.Mask(stream.Context()) })
	switch {
	case errors.Is(err, topology.ErrTooManyWatchers):
		return status.Error(codes.ResourceExhausted, err.Error())
	case err != nil:
		return status.Error(codes.InvalidArgument, err.Error())
	}
	// SendMsg blocks while the watcher does not read, and only the end of this handler interrupts it.
	ended := make(chan error, 1)
	go func() {
		defer w.Close()
		ended <- w.Follow(stream.Context(), func(m *topology.Message) error {
			data, err := m.Proto()
			if err != nil {
				return err
			}
			return stream.SendMsg(&frame{data})
		})
	}()
	select {
	case err := <-ended:
		return callError(err)
	case <-t.ctx.Done():
		return errNotLeader
	}
}

func (s *Server) watchersMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "flotilla_scheduler_topology_watchers", Help: "Streams and long polls that watch the topology at this member, if it leads.",
	}, func() float64 {
		if t := s.term.Load(); t != nil {
			return float64(t.topology.Watchers())
		}
		return 0
	})
}
