package etcdstore

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

// maxRenewals is the number of leases in one write, or in one call of the sequencer. Such a call is
// still below unheldBytes, so the sequencer admits it however busy it is.
const maxRenewals = 1000

// maxRenewing limits the renewals that are in progress for a Store's own clients.
const maxRenewing = 1 << 17

// Renewed is the result of RenewLeases.
type Renewed struct {
	Revision int64
	TTLs     []int64 // in the order of the ids; 0 if the lease has ended
}

// RenewLeases gives leases their full time again. An id may occur several times, and is renewed once.
func (s *Store) RenewLeases(ctx context.Context, ids []int64) (r Renewed, _ error) {
	distinct := slices.Compact(slices.Sorted(slices.Values(ids)))
	weight := int64(min(len(distinct), maxRenewing))
	if err := s.renewing.Acquire(ctx, weight); err != nil {
		return r, err
	}
	defer s.renewing.Release(weight)

	// The next sequencer must learn that these renewals have had to wait.
	if s.links != nil {
		defer func(began time.Time) { s.expiry.noteWait(time.Since(began)) }(time.Now())
	}

	groups := slices.Collect(slices.Chunk(distinct, maxRenewals))
	responses := make([]*sequencerpb.RenewResponse, len(groups))

	var calls errgroup.Group
	for i, group := range groups {
		calls.Go(func() (err error) {
			req := &sequencerpb.RenewRequest{Ids: group}
			responses[i], err = dispatch(ctx, s, sequencerpb.Method_RENEW, req, (*Store).serveRenewals)
			if err == nil && len(responses[i].Ttls) != len(group) {
				return errNoResult
			}
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return r, err
	}

	r.TTLs = make([]int64, len(ids))
	for i, id := range ids {
		at, _ := slices.BinarySearch(distinct, id)
		resp := responses[at/maxRenewals]
		r.TTLs[i], r.Revision = resp.Ttls[at%maxRenewals], max(r.Revision, resp.Revision)
	}
	return r, nil
}

// renewals is a request in progress.
type renewals struct {
	ids      []int64
	waiting  []int // indexes of ids
	response *sequencerpb.RenewResponse
}

func (r *renewals) rows() (named namedRows) {
	for _, i := range r.waiting {
		named.leases = append(named.leases, leaseRow(r.ids[i]))
	}
	return named
}

func (s *Store) serveRenewals(ctx context.Context, req *sequencerpb.RenewRequest) (*sequencerpb.RenewResponse, error) {
	if len(req.Ids) > maxRenewals {
		return nil, errWriteTooLarge
	}
	ctx = WithHold(ctx, nil) // the rows are small, and a renewal must not fail for lack of memory

	r := &renewals{ids: req.Ids, response: &sequencerpb.RenewResponse{Ttls: make([]int64, len(req.Ids))}}
	for i := range req.Ids {
		r.waiting = append(r.waiting, i)
	}

	var err error
	if s.deadlines.touch(req.Ids, s.expiry.now()) {
		r.waiting, err = s.renewInMemory(ctx, r)
	}
	if err == nil && len(r.waiting) > 0 {
		err = s.renewThroughJournal(ctx, r)
	}
	return r.response, err
}

// renewInMemory returns the renewals that need a write. Its confirmation proves that neither the lease nor
// the term had ended when the request arrived. A later sequencer therefore counts from a later time.
func (s *Store) renewInMemory(ctx context.Context, r *renewals) ([]int, error) {
	return serveRead(ctx, s, r.rows(), false, func(e *evaluation) (rest []int, _ error) {
		now, clock := s.expiry.now(), s.expiry.latestTime(s.lastResult.Load().tx.StartTS())
		renew := func(d *deadline) bool { return d.renew(now) }

		r.response.Revision = e.state.revision
		for _, i := range r.waiting {
			switch l := e.lease(r.ids[i]); {
			case !l.live():
				r.response.Ttls[i] = 0
			case l.hasReserve(clock) && s.deadlines.with(e.state, l, renew):
				r.response.Ttls[i] = l.ttl
			default:
				rest = append(rest, i)
			}
		}
		return rest, nil
	})
}

// renewThroughJournal writes new deadlines. They are set before the commit, but a holder counts from
// the response. So they get a margin while commits are slow, and are written again if that was too small.
func (s *Store) renewThroughJournal(ctx context.Context, r *renewals) error {
	for margin := s.expiry.commitMargin(); ; {
		var evaluated time.Time
		leastReserve := leaseReserve
		_, err := serveWriteWith(ctx, s, urgent, r.rows(), func(e *evaluation) (struct{}, error) {
			evaluated, r.response.Revision = s.expiry.now(), e.state.revision
			for _, i := range r.waiting {
				r.response.Ttls[i] = 0
				if l := e.lease(r.ids[i]); l.live() {
					reserve := e.reserveFor(l.id)
					e.extend(l, l.ttl, margin+reserve)
					r.response.Ttls[i], leastReserve = l.ttl, min(leastReserve, reserve)
				}
			}
			return struct{}{}, nil
		})
		if err != nil {
			return err
		}

		took := s.expiry.now().Sub(evaluated)
		if took <= margin+leastReserve+commitAllowance {
			return nil
		}
		margin = took
	}
}
