package etcdstore

import (
	"bytes"
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// stepKeys is the number of keys in one revision of DeleteInSteps. Other writes wait for a step.
	stepKeys = 16384

	// A step waits up to stepPause while the tail has stepTailBytes. Deleting is faster than folding,
	// and a full tail would hold back all writes.
	stepTailBytes = maxTailBytes * 5 / 8
	stepPause     = 5 * time.Second
)

// DeleteInSteps deletes a range that is too large for DeleteRange, in the order of the keys and in
// several revisions. Each step is an ordinary deletion of a part of the range, and may take
// stepTimeout. The request must not ask for the previous values.
//
// It deletes every key that exists when it begins. Keys that are created meanwhile may remain. An
// error after the first step is a *client.OutcomeUnknown.
func (s *Store) DeleteInSteps(
	ctx context.Context, req *pb.DeleteRangeRequest, stepTimeout time.Duration,
) (*pb.DeleteRangeResponse, error) {
	d := steppedDeletion{store: s, keys: stepKeys}
	d.from, d.to = keyRows(req.Key, req.RangeEnd)
	if bytes.Equal(req.RangeEnd, []byte{0}) {
		d.from, d.to = keyRows(req.Key, nil)
	}

	for d.from != nil {
		s.awaitShortTail(ctx)

		step, cancel := context.WithTimeout(ctx, stepTimeout)
		err := d.step(step)
		cancel()

		if err != nil && d.deleted > 0 {
			return nil, &client.OutcomeUnknown{Op: "delete the range", Cause: err}
		}
		if err != nil {
			return nil, err
		}
	}
	return &pb.DeleteRangeResponse{Header: header(d.revision), Deleted: d.deleted}, nil
}

func (s *Store) awaitShortTail(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepPause)
	defer cancel()

	for st := s.current.Load(); st != nil && st.size >= stepTailBytes; st = s.current.Load() {
		if env.Real().Sleep(ctx, waitingInterval) != nil {
			return
		}
	}
}

// steppedDeletion is the progress of DeleteInSteps.
type steppedDeletion struct {
	store    *Store
	from, to []byte // the remaining rows; from is nil at the end
	keys     int    // the most that a step takes
	began    int64  // the latest revision at the first step

	deleted, revision int64
}

func (d *steppedDeletion) step(ctx context.Context) error {
	part, err := serveRead(ctx, d.store, namedRows{}, false, d.nextPart)
	if err != nil {
		return err
	}
	if part.from == nil {
		d.from = nil
		return nil
	}

	resp, err := d.store.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: part.from[1:], RangeEnd: part.to[1:]})
	switch {
	case IsTooLarge(err) && d.keys > 1: // the keys are long, their values count, or others have added many
		d.keys /= 2
	case err != nil:
		return err
	default:
		d.from, d.deleted, d.revision = part.to, d.deleted+resp.Deleted, resp.Header.Revision
	}
	return nil
}

// nextPart returns the rows of the next step, or zero if none is needed. The part begins with a key
// that is older than the deletion. So the steps come to an end, however fast others create keys.
func (d *steppedDeletion) nextPart(e *evaluation) (part rowRange, _ error) {
	if d.began == 0 {
		d.began = e.state.revision
	}
	d.revision = e.state.revision

	keys := 0
	heads := client.Scan{From: d.from, To: d.to, Limit: d.keys, Internal: &scanopts.Options{Heads: true}}
	err := e.scan(e.state, heads, func(row, head []byte) (more bool) {
		if keys == 0 {
			kv, err := decodeKey(row, head)
			check(err)
			if kv.CreateRevision > d.began {
				return true
			}
			part.from = row
		}

		part.to = row
		keys++
		return keys < d.keys
	})

	part.to = base.NextKey(part.to)
	return part, err
}
