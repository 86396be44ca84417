package backup

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/bulk"
)

var (
	errOccupied = problem.Because(ErrNotEmpty, "wait for that restore, or stop it",
		"another restore is loading this range")
	errDisturbed = problem.Because(ErrNotEmpty, elsewhere,
		"another client has written to the range of this unfinished restore, so nothing more was restored")
)

func explainClaim(err error) error {
	switch {
	case errors.Is(err, bulk.ErrOccupied):
		return errOccupied
	case errors.Is(err, bulk.ErrDisturbed):
		return errDisturbed
	}
	return err
}

// claimed returns the areas that nobody else may write. Gateways may serve the others.
func (r *restoration) claimed() []area.Area {
	return slices.DeleteFunc(r.taken(), func(a area.Area) bool { return slices.Contains(r.matched, a.ID) })
}

// openClaim sets r.claim. A continued restore takes over the claim of its earlier runs.
func (r *restoration) openClaim(ctx context.Context, j *bulk.Journal[restoreRecord]) (err error) {
	if !r.resumed && r.claimID != 0 {
		if err := r.reuseClaim(ctx); err != nil || r.unfinished {
			return err
		}
	}

	if r.claimID == 0 {
		r.claimID = 1 + rand.Uint64N(math.MaxUint64)
		if r.resumed { // an earlier release has begun the restore
			err = j.Append(restoreRecord{Claim: r.claimID, Matched: r.matched})
		}
	}
	if err == nil {
		r.claim, err = r.cluster.ClaimOn(ctx, r.claimID, r.claimed())
	}
	return err
}

// reuseClaim handles the claim of an earlier run that has left no rows, and may have been killed a
// moment ago. If the stores know that nobody else has written, this run keeps the claim, so that a
// late batch of that run does not count as foreign. Otherwise it ends the claim.
func (r *restoration) reuseClaim(ctx context.Context) error {
	earlier, err := r.cluster.ClaimOn(ctx, r.claimID, r.claimed())
	if err != nil {
		return err
	}

	unaware, err := earlier.Recall(ctx)
	if err == nil && len(unaware) == 0 && reflect.DeepEqual(r.earlierAreas, r.claimed()) {
		r.claim, r.unfinished = earlier, true
		return nil
	}
	earlier.Close(ctx, true)
	r.claimID = 0
	return nil
}

// acquireClaim makes the stores reject other writers.
//
// An application may have begun to use the range while the files were verified. The check before the
// claim keeps the restore from rejecting its writes, and the one after it leaves no gap.
func (r *restoration) acquireClaim(ctx context.Context) error {
	check := r.checkRange
	if r.unfinished {
		check = r.checkUndisturbed
	}
	if err := check(ctx); err != nil {
		return err
	}

	unconfirmed, err := r.claim.Acquire(ctx, func() {
		r.notef("another restore has claimed this range; waiting to see whether it still runs")
	})
	if err != nil {
		return err
	}
	if len(unconfirmed) > 0 {
		r.notef("warning: the stores %v may not keep other writers out of the range, because they have not "+
			"confirmed the restore's claim; they may be down", unconfirmed)
	}

	if r.unfinished {
		return nil
	}
	return r.checkRange(ctx)
}

// checkUndisturbed asks the stores whether anybody has written since the first run. The rows do not
// show whether a missing key has been deleted, or was never loaded.
func (r *restoration) checkUndisturbed(ctx context.Context) error {
	unaware, err := r.claim.Recall(ctx)
	if err == nil && len(unaware) > 0 {
		r.notef("warning: the stores %v cannot tell whether a client has deleted keys of the range since "+
			"the restore began; such keys are restored again", unaware)
	}
	return err
}

// renewClaim fails if a store has admitted another writer. It gives up the keyspaces in r.matched.
func (r *restoration) renewClaim(ctx context.Context) error {
	return r.claim.Renew(ctx, remote.ClaimRanges(r.claimed()))
}

// write writes the rows of a batch that the cluster lacks. It fails if a key has another value.
func (r *restoration) write(ctx context.Context, b batch) error {
	judge := func(present, wanted bulk.Row) (replace bool, _ error) {
		switch {
		case equal(present, wanted):
			return false, nil
		case b.section.etcd && etcdstore.IsPlaceholder(present.Key[len(b.section.to):], present.Value):
			return true, nil
		}
		return false, bulk.ErrDisturbed
	}

	return r.claim.Do(extpb.WithKeyspace(ctx, b.keyspace), func(ctx context.Context) error {
		return r.cluster.Keys(b.section.transactional).Insert(ctx, b.rows, judge)
	})
}
