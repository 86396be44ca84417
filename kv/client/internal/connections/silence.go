package connections

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/stream"
)

// A connection to a frozen store stays open for 13 s, until gRPC's keepalive times out.
// Other replicas lead the store's regions long before that, and report it to the scheduler
// at once. So while a call is unanswered, the client polls the scheduler for the region's
// leader. A store that is merely slow remains the leader, and the client waits for it.
// The polls begin after Pool.Silence.
const silencePoll = 300 * time.Millisecond

// watch fails pending calls whose region has a leader on another store. A healthy store
// responds soon after it loses leadership, so watch first waits for one more poll.
func (p *Pool) watch(ctx context.Context, calls stream.Watched) {
	e := p.Env
	e.Go(func() {
		lost := map[uint64]bool{} // regions with another leader at the last poll
		for env.AwaitTick(ctx, e, silencePoll) == nil {
			now := map[uint64]bool{}
			for _, r := range calls.Silent(e.Now().Add(-p.Silence)) {
				switch {
				case r.ForReplica(): // another replica can serve the read
					calls.GiveUp(r)
				case !p.deposed(ctx, r):
				case lost[r.Meta.Id]:
					calls.GiveUp(r)
				default:
					now[r.Meta.Id] = true
				}
			}
			lost = now
		}
	})
}

// deposed reports whether the scheduler knows a leader of r on another store. If so, it
// drops all regions of the old store from the cache.
func (p *Pool) deposed(ctx context.Context, r *cache.Region) bool {
	meta, leader, err := p.Locator.Region(ctx, r.Meta.StartKey)
	if err != nil || leader == nil || leader.StoreId == r.Peer.StoreId {
		return false
	}
	p.Regions.ForgetStore(r.Peer.StoreId)
	if fresh := cache.NewRegion(p.ClusterID, meta, leader); fresh != nil {
		p.Regions.Insert(fresh)
	}
	return true
}

// Unary returns the context for a unary call to r. It ends after Patience, or when the store is
// silent and no longer leads.
func (p *Pool) Unary(ctx context.Context, r *cache.Region) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, p.Patience)
	p.watch(ctx, &unaryCall{region: r, sentAt: p.Env.Now(), cancel: cancel})
	return ctx, cancel
}

// unaryCall implements stream.Watched for one unary call.
type unaryCall struct {
	region *cache.Region
	sentAt time.Time
	cancel context.CancelFunc
}

func (l *unaryCall) Silent(since time.Time) []*cache.Region {
	if l.sentAt.After(since) {
		return nil
	}
	return []*cache.Region{l.region}
}

func (l *unaryCall) GiveUp(*cache.Region) { l.cancel() }
