package server

import (
	"io"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/tso"
)

// Tso answers each request of a stream in order. Errors end the stream: clients
// do not look into the header of these answers.
//
// A stream serves one term, even if this member leads again. Stores learn from its end that
// timestamps were interrupted, and give transactions time to extend their locks.
func (s *pdService) Tso(stream pdpb.PD_TsoServer) error {
	var oracle *tso.Oracle
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		t, err := s.leading(req.Header)
		if err != nil {
			return err
		}
		if oracle != nil && oracle != t.oracle {
			return errNotLeader
		}
		oracle = t.oracle

		if t.awaitsTimestampBound() {
			return errNoStore
		}
		ts, err := t.oracle.Get(stream.Context(), req.Count)
		if err != nil {
			return callError(err)
		}
		s.metrics.timestamps.Add(float64(req.Count))
		if err := stream.Send(&pdpb.TsoResponse{
			Header: s.header(), Count: req.Count,
			Timestamp: &pdpb.Timestamp{Physical: ts.Physical, Logical: ts.Logical},
		}); err != nil {
			return err
		}
	}
}
