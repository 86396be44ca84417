package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/scanopts"
)

// tracePage reports the page of a transaction that has ended at some key.
func (p *pager) tracePage(r *region, end []byte) error {
	o := p.scan.Internal
	if o == nil || o.OnPage == nil || p.tx == nil || p.scan.Reverse {
		return nil
	}
	deletedAt := extpb.ScanResponse(p.txnAnswer).DeletedAt()
	return o.OnPage(scanopts.Page{From: p.from, To: minEnd(p.to, end), Store: r.Peer.StoreId, DeletedAt: deletedAt})
}

// retryAvoiding is like retry for a read that any replica but that of one store may serve. Unlike a
// read on a Follower, it never falls back to that store.
func (c *Client) retryAvoiding(ctx context.Context, t target, p *retrier) (answer, *region, error) {
	for fresh := false; ; fresh = true {
		if err := ctxError(ctx, p); err != nil {
			return nil, nil, err
		}
		r, err := t.find(ctx)
		if err != nil {
			if err := c.afterLookup(ctx, p, err); err != nil {
				return nil, nil, err
			}
			continue
		}

		avoided := func(peer *metapb.Peer) bool { return peer.StoreId == t.avoid }
		others := slices.DeleteFunc(c.replicas.Responding(r), avoided)
		if len(others) == 0 {
			others = slices.DeleteFunc(slices.Clone(r.Meta.Peers), avoided)
		}
		cause := fmt.Errorf("region %d has no other replica", r.Meta.Id)
		if len(others) == 0 && fresh {
			return nil, nil, refused(t.name, cause.Error())
		}

		for _, peer := range others {
			replica := r.OnReplica(peer, false)
			a, err := c.askReplica(ctx, replica, t.command(r))
			switch {
			case err != nil:
				c.replicas.Failed(peer.StoreId)
				cause = fmt.Errorf("store %d: %w", peer.StoreId, err)
			case a.GetRegionError() != nil:
				cause = fmt.Errorf("store %d: %s", peer.StoreId, a.GetRegionError().Message)
			default:
				return a, replica, nil
			}
		}

		c.regions.Forget(r)
		if err := p.pause(ctx, regionMiss, cause, 0); err != nil {
			return nil, nil, err
		}
	}
}
