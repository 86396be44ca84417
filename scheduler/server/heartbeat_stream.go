package server

import (
	"io"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// keepAliveEvery is the interval of empty responses on a heartbeat stream.
const keepAliveEvery = time.Minute

// RegionHeartbeat receives the reports of one store's leaders, and sends them the commands of
// operators. A rejected report is answered and the stream continues. The stream ends with the
// term, so that the store looks for the new leader.
func (s *pdService) RegionHeartbeat(stream pdpb.PD_RegionHeartbeatServer) error {
	reports := make(chan *pdpb.RegionHeartbeatRequest)
	ended := make(chan error, 1)
	go func() {
		for {
			req, err := stream.Recv()
			if err != nil {
				ended <- err
				return
			}
			select {
			case reports <- req:
			case <-stream.Context().Done():
				return
			}
		}
	}()
	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	commands := make(chan *pdpb.RegionHeartbeatResponse, queuedCommands)
	defer s.streams.release(commands)
	var t *term // nil until the first report
	for {
		var over <-chan struct{}
		if t != nil {
			over = t.ctx.Done()
		}
		var err error
		select {
		case req := <-reports:
			if t, err = s.leading(req.Header); err == nil {
				err = s.report(t, stream, commands, req)
			}
		case command := <-commands:
			if !t.valid() { // after a pause, the term's context ends a moment later
				return errNotLeader
			}
			command.Header = s.header()
			err = stream.Send(command)
		case <-keepAlive.C:
			err = stream.Send(&pdpb.RegionHeartbeatResponse{Header: s.header()})
		case <-over:
			err = errNotLeader
		case <-s.ctx.Done():
			err = errNotLeader
		case err = <-ended:
			if errors.Is(err, io.EOF) {
				return nil
			}
		}
		if err != nil {
			return err
		}
	}
}

// report handles one report. A report of an unregistered store ends the stream.
func (s *pdService) report(
	t *term, stream pdpb.PD_RegionHeartbeatServer, commands chan *pdpb.RegionHeartbeatResponse, req *pdpb.RegionHeartbeatRequest,
) error {
	if report, is := transferwire.ReportOf(req); is && req.Region == nil {
		if t.cluster.Registered(report.Store) {
			s.streams.bind(report.Store, commands) // so that new limits reach a store without leaders at once
			t.coordinator.ObserveTransfers(report)
		}
		return nil
	}
	if from := req.GetLeader().GetStoreId(); from != 0 && !t.cluster.Registered(from) {
		return callError(&cluster.StoreNotFound{Store: from})
	}
	if err := s.skipUsedID(t, highestID(req.Region)); err != nil {
		return callError(err)
	}

	err := t.cluster.RegionHeartbeat(req)
	s.metrics.heartbeat("region", err)
	if err == nil {
		s.streams.bind(req.Leader.StoreId, commands)
		t.coordinator.Observe(req.Region.Id)
		return nil
	}
	var stale *cluster.StaleRegion
	if !errors.As(err, &stale) {
		s.log.Warn("region report refused", "err", err)
	}
	header, err := s.refusal(err)
	if err != nil {
		return err
	}
	return stream.Send(&pdpb.RegionHeartbeatResponse{
		Header: header, RegionId: req.GetRegion().GetId(),
		RegionEpoch: req.GetRegion().GetRegionEpoch(), TargetPeer: req.GetLeader(),
	})
}
