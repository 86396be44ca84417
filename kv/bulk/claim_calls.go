package bulk

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc/connectivity"

	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// callTimeout lets the renewals continue beside a store or a scheduler that is silent.
const callTimeout = claimTTL / 5

// reply is one store's response to a request for a claim, or the error.
type reply struct {
	*claimpb.ClaimResponse
	store uint64
	err   error
}

// rejection returns the reason for which a store has not granted the claim, or nil.
func rejection(replies []reply) (err error) {
	for _, r := range replies {
		switch r.GetOutcome() {
		case claimpb.Outcome_GRANTED:
		case claimpb.Outcome_ENDED:
			return ErrDisturbed
		default:
			err = ErrOccupied
		}
	}
	return err
}

func (c *Claim) listStores(ctx context.Context) error {
	stores, err := c.cluster.Scheduler.GetAllStores(ctx)
	if err != nil {
		return err
	}

	c.stores = slices.DeleteFunc(stores, func(s *metapb.Store) bool { return s.State == metapb.StoreState_Tombstone })
	slices.SortFunc(c.stores, func(a, b *metapb.Store) int { return cmp.Compare(a.Id, b.Id) })
	return nil
}

// sendInOrder asks for the claim. The first store that responds decides between two restores that
// begin together, which could otherwise each get some of the stores.
func (c *Claim) sendInOrder(ctx context.Context) (replies []reply) {
	for i := range c.stores {
		replies = append(replies, c.send(ctx, c.stores[i:i+1], claimTTL, false)...)
		switch {
		case rejection(replies) != nil:
			return replies
		case replies[i].err == nil:
			return append(replies, c.send(ctx, c.stores[i+1:], claimTTL, false)...)
		}
	}
	return replies
}

// send calls several stores at once.
func (c *Claim) send(ctx context.Context, stores []*metapb.Store, ttl time.Duration, end bool) []reply {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	c.sequence++
	replies := make([]reply, len(stores))
	var calls sync.WaitGroup
	for i, s := range stores {
		calls.Go(func() {
			replies[i] = c.call(ctx, s, &claimpb.ClaimRequest{
				ClusterId: c.cluster.Scheduler.ClusterID(), StoreId: s.Id,
				Id: c.id, Run: c.run, Sequence: c.sequence,
				Ranges: c.ranges, TtlMillis: uint32(ttl.Milliseconds()), End: end,
			})
		})
	}
	calls.Wait()
	return replies
}

func (c *Claim) call(ctx context.Context, s *metapb.Store, request *claimpb.ClaimRequest) reply {
	conn, err := c.conns.AcquireAt(s.Id, s.Address)
	if err != nil {
		return reply{store: s.Id, err: err}
	}

	// A dial may take longer than one call, such as when a name server is down.
	response, err := claimpb.NewClaimsClient(conn).Claim(ctx, request)
	conn.Release(storeconn.Unreachable(err) && conn.GetState() != connectivity.Connecting)
	return reply{response, s.Id, err}
}
