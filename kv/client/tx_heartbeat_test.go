package client_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client"
)

// failingTimestamps is a scheduler whose timestamps fail while it is lost.
type failingTimestamps struct {
	*fakeCluster
	lost  atomic.Bool
	hangs bool
}

func (s *failingTimestamps) Timestamp(ctx context.Context) (uint64, error) {
	if !s.lost.Load() {
		return s.fakeCluster.Timestamp(ctx)
	}
	if s.hangs {
		<-ctx.Done()
	}
	return 0, errDown
}

// The scheduler's clock has jumped by an hour, and it is lost after the first heartbeat. The store
// is busy until another heartbeat has extended the lock further.
func TestHeartbeatsNeedNoScheduler(t *testing.T) {
	t.Parallel()
	const hour = 3600_000
	for name, hangs := range map[string]bool{"fails": false, "hangs": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t, 1)
			s := &failingTimestamps{fakeCluster: f, hangs: hangs}
			f.before = func(command any) *errorpb.Error {
				switch q := command.(type) {
				case *kvrpcpb.PrewriteRequest:
					f.clock += hour << 18
				case *kvrpcpb.TxnHeartBeatRequest:
					s.lost.Store(q.AdviseLockTtl > hour)
				case *kvrpcpb.CommitRequest:
					if f.row("a").lock.ttl < hour+ttl+1000 {
						return &errorpb.Error{ProposalInMergingMode: &errorpb.ProposalInMergingMode{}}
					}
				}
				return nil
			}

			c := client.New(s, client.Options{Protocol: client.TwoPhases})
			defer c.Close()
			put(withTimeout(t), t, c, "a", "1")
		})
	}
}
