package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// claimTTL is how long the claim of a dead process keeps others out.
	claimTTL = 15 * time.Second

	renewalPause = time.Second
)

// The reasons for which a claim is not granted, or is lost.
var (
	ErrOccupied  = errors.New("another restore is loading this range")
	ErrDisturbed = errors.New("another client has written to the range")
)

// Claim keeps other writers out of some ranges. Package kv/internal/claims describes the protocol.
// Only Do and Err are safe for concurrent use.
type Claim struct {
	cluster Cluster
	id, run uint64
	conns   *storeconn.Pool

	// While the renewals run, only they use these three.
	ranges   []*claimpb.Range
	stores   []*metapb.Store // in the order of their ids
	sequence uint64

	stopRenewals func()

	mu      sync.Mutex
	lost    error
	failure error // of a store in the last round
}

// OpenClaim prepares one run's use of a claim. The id is random, and the same in all runs of a job.
// The ranges are sorted. The caller must call Close.
func (c Cluster) OpenClaim(ctx context.Context, credentials grpc.DialOption, id uint64, ranges []*claimpb.Range) (*Claim, error) {
	run, err := c.Now(ctx)
	if err != nil {
		return nil, err
	}

	claim := &Claim{cluster: c, id: id, run: uint64(run), ranges: ranges, stopRenewals: func() {}}
	if err := Retry(ctx, func() error { return claim.listStores(ctx) }); err != nil {
		return nil, err
	}
	claim.conns = storeconn.New(storeconn.Options{Dial: []grpc.DialOption{credentials}})
	return claim, nil
}

// Recall returns ErrDisturbed if another client has written since an earlier run acquired the claim.
// Otherwise it returns the stores that cannot tell. It blocks no writer.
func (c *Claim) Recall(ctx context.Context) (unaware []uint64, _ error) {
	replies := c.send(ctx, c.stores, 0, false)
	for _, r := range replies {
		if !r.GetKnown() {
			unaware = append(unaware, r.store)
		}
	}
	return unaware, cmp.Or(rejection(replies), ctx.Err())
}

// Acquire puts the claim in force, and renews it until Close. It returns the stores that have not
// confirmed it, because they are unreachable.
//
// If another claim overlaps, Acquire calls waiting. It then returns ErrOccupied when that claim is
// renewed, and succeeds when it expires.
func (c *Claim) Acquire(ctx context.Context, waiting func()) (unconfirmed []uint64, _ error) {
	sequences := make(map[uint64]uint64) // of the other claim, by store
	for {
		replies := c.sendInOrder(ctx)
		i := slices.IndexFunc(replies, func(r reply) bool { return r.GetOutcome() == claimpb.Outcome_OCCUPIED })
		if len(sequences) > 0 && errors.Is(rejection(replies), ErrDisturbed) {
			return nil, ErrOccupied // the other restore has written meanwhile
		}
		if i < 0 {
			for _, r := range replies {
				if r.err != nil {
					unconfirmed = append(unconfirmed, r.store)
				}
			}
			c.startRenewals(ctx)
			return unconfirmed, cmp.Or(rejection(replies), ctx.Err())
		}

		// The other restore may need the stores that have granted this claim.
		c.send(ctx, c.stores, 0, false)
		if len(sequences) == 0 {
			waiting()
		}
		if last, seen := sequences[replies[i].store]; seen && last != replies[i].OtherSequence {
			return nil, ErrOccupied
		}
		sequences[replies[i].store] = replies[i].OtherSequence
		if err := env.Real().Sleep(ctx, renewalPause/4); err != nil {
			return nil, err
		}
	}
}

func (c *Claim) startRenewals(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var renewals sync.WaitGroup
	renewals.Go(func() {
		for c.Err() == nil && env.Real().Sleep(ctx, renewalPause) == nil {
			brief, cancel := context.WithTimeout(ctx, callTimeout)
			_ = c.listStores(brief) // without the scheduler, the last list serves
			cancel()
			c.renew(ctx)
		}
	})

	c.stopRenewals = func() {
		cancel()
		renewals.Wait()
	}
}

func (c *Claim) renew(ctx context.Context) {
	// A competitor may hold a store for a moment, until it finds this claim on the others. If it
	// writes, the store ends this claim.
	replies := slices.DeleteFunc(c.send(ctx, c.stores, claimTTL, false), func(r reply) bool {
		return r.GetOutcome() == claimpb.Outcome_OCCUPIED
	})

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost == nil {
		c.lost = rejection(replies)
	}
	c.failure = nil
	for _, r := range replies {
		if r.err != nil {
			c.failure = fmt.Errorf("store %d: %w", r.store, r.err)
		}
	}
}

// Renew renews the claim at once, for some or all of its ranges, and returns Err.
func (c *Claim) Renew(ctx context.Context, ranges []*claimpb.Range) error {
	c.stopRenewals()
	c.ranges = ranges
	c.renew(ctx)
	c.startRenewals(ctx)
	return cmp.Or(c.Err(), ctx.Err())
}

// Err returns ErrDisturbed or ErrOccupied if a renewal has found the claim lost.
func (c *Claim) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost
}

// Do calls write with a context whose requests belong to the claim. It calls it again while a store
// waits for the next renewal, as after its restart.
func (c *Claim) Do(ctx context.Context, write func(context.Context) error) error {
	for r := retries; c.Err() == nil; {
		err := write(extpb.WithClaim(ctx, c.id))
		if !isUnclaimed(err) {
			return err
		}

		c.mu.Lock()
		err = &client.Unavailable{Op: "claim the range", Cause: cmp.Or(c.failure, err)}
		c.mu.Unlock()
		if !r.Again(ctx, err) {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return c.Err()
}

func isUnclaimed(err error) bool {
	refused, is := errors.AsType[*client.Refused](err)
	if !is {
		return false
	}
	refusal := keyspace.ParseRefusal(refused.Reason)
	return refusal != nil && refusal.Reason == keyspace.Unclaimed
}

// Close admits other writers again, also if ctx has ended. Unless it ends the claim, the stores note
// for a later run whether anybody writes. On a store that it does not reach, the claim expires.
func (c *Claim) Close(ctx context.Context, end bool) {
	c.stopRenewals()
	c.send(context.WithoutCancel(ctx), c.stores, 0, end)
	c.conns.Close()
}
