package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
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

// outageClock skips the seconds of an outage. Afterwards only short pauses end.
type outageClock struct {
	env.Env
	passed atomic.Bool
}

func (c *outageClock) Now() time.Time {
	if c.passed.Load() {
		return c.Env.Now().Add(4 * time.Second)
	}
	return c.Env.Now()
}

func (c *outageClock) Sleep(ctx context.Context, d time.Duration) error {
	if c.passed.Load() && d > 500*time.Millisecond {
		<-ctx.Done()
	}
	return c.Env.Sleep(ctx, d)
}

// A heartbeat that has waited for a new leader extends the lock to a time that has already passed.
func TestALateHeartbeatIsRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	f, clock, beats := newFake(t, 1), &outageClock{Env: env.Real()}, 0
	f.before = func(command any) *errorpb.Error {
		switch command.(type) {
		case *kvrpcpb.TxnHeartBeatRequest:
			beats++
			clock.passed.Store(true)
		case *kvrpcpb.CommitRequest:
			if beats < 2 {
				return &errorpb.Error{ProposalInMergingMode: &errorpb.ProposalInMergingMode{}}
			}
		}
		return nil
	}
	put(withTimeout(t), t, f.client(client.Options{Protocol: client.TwoPhases, Env: clock}), "a", "1")
}
