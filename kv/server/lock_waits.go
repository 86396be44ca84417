package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/internal/txnwire"
)

// GetLockWaitInfo lists the requests that wait for locks on this store, in all its regions.
func (s *Server) GetLockWaitInfo(ctx context.Context, req *kvrpcpb.GetLockWaitInfoRequest) (*kvrpcpb.GetLockWaitInfoResponse, error) {
	if err := checkForwarded(ctx); err != nil {
		return nil, err
	}
	if _, err := s.open(req.Context, true); err != nil {
		return &kvrpcpb.GetLockWaitInfoResponse{Error: err.Error()}, nil
	}
	return &kvrpcpb.GetLockWaitInfoResponse{Entries: txnwire.WaitEntries(s.o.Gate.VisibleWaits(ctx, req.Context, s.o.Txn.Waits().List()))}, nil
}

// park takes a command that is about to wait out of its frame, and out of the limits of
// its stream. The queue has limits of its own, and the decoded request shares nothing with the frame.
func (u *ungrouped) park() {
	if u.parked {
		return
	}
	u.parked = true
	u.stream.countParked(1)
	u.in.Done(1)
}

func (st *stream) countParked(n int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.parked += n
	st.room.Broadcast()
}
