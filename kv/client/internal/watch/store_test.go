package watch

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// fakeStream is the store's side of a stream. It advances each key on its own, and by a random amount.
type fakeStream struct {
	*fake
	ctx             context.Context
	store           uint64
	ranges          []*feedpb.Range // with at most one key each
	requests, until uint64
}

func (f *fake) Feed(ctx context.Context, store uint64, _ bool) (driver.FeedStream, error) {
	f.opened = append(f.opened, store)
	return &fakeStream{fake: f, ctx: ctx, store: store, until: math.MaxUint64}, f.down[store]
}

func (s *fakeStream) delay() error {
	return s.world.Sleep(s.ctx, time.Duration(1+s.rand.IntN(150))*time.Millisecond)
}

func (s *fakeStream) Send(request *feedpb.WatchRequest) error {
	if err := s.delay(); err != nil {
		return err
	}
	require.True(s.t, s.requests > 0 || len(request.Ranges) > 0, "the first request needs a range")
	s.requests++
	s.until = cmp.Or(request.Until, s.until)
	if request.Needed != 0 {
		s.needed++
	}
	for _, r := range request.Ranges {
		overlaps := func(o *feedpb.Range) bool { return changes.Before(o.Start, r.End) && changes.Before(r.Start, o.End) }
		require.False(s.t, slices.ContainsFunc(s.ranges, overlaps), "ranges overlap")
		start := r.Start
		for k := range keyCount {
			if key := keyOf(k); within(key, base.NextKey(start), r.End) {
				s.ranges, start = append(s.ranges, &feedpb.Range{Start: start, End: key, After: r.After, Contents: r.Contents}), key
			}
		}
		s.ranges = append(s.ranges, &feedpb.Range{Start: start, End: r.End, After: r.After, Contents: r.Contents})
	}
	return nil
}

func (s *fakeStream) Recv() (*feedpb.WatchResponse, error) {
	response := &feedpb.WatchResponse{ClusterId: fakeID, Requests: s.requests}
	s.ranges = slices.DeleteFunc(s.ranges, func(r *feedpb.Range) bool {
		if cache.PeerOn(s.regionOf(r.Start), s.store) == nil {
			response.Ended = append(response.Ended, &feedpb.Range{Start: r.Start, End: r.End})
			return true
		}
		if s.rand.IntN(3) > 0 {
			s.advance(r, response)
		}
		return false
	})
	if len(s.ranges) > 0 && !slices.ContainsFunc(s.ranges, (*feedpb.Range).GetContents) {
		response.Resolved = slices.MinFunc(s.ranges, func(a, b *feedpb.Range) int { return cmp.Compare(a.After, b.After) }).After
	}
	err := s.delay()
	if s.transfer > 0 {
		err = s.world.Sleep(s.ctx, s.transfer)
	}
	for err == nil && s.frozen[s.store] {
		err = s.delay()
	}
	return response, cmp.Or(err, s.down[s.store])
}

func (s *fakeStream) advance(r *feedpb.Range, response *feedpb.WatchResponse) {
	upTo := s.timestamp() - s.rand.Uint64N(second/4)
	k := -1
	if len(r.Start) == 1 {
		k = int(r.Start[0] - firstKey)
		// A mark may be exactly a commit time.
		if v := s.read(s.rand.IntN(keyCount), upTo, 0); v != nil && v.commit > r.After && s.rand.IntN(2) == 0 {
			upTo = v.commit
		}
	}
	for _, l := range s.locks {
		if within(l.Key, r.Start, r.End) {
			upTo = min(upTo, l.LockVersion)
			response.Locks = append(response.Locks, &feedpb.Lock{Key: l.Key, Start: l.LockVersion})
			break
		}
	}
	if upTo < r.After || r.After >= s.until && !r.Contents && s.store%2 == 0 {
		return
	}
	slice := &feedpb.Slice{Start: r.Start, End: r.End, After: cmp.Or(r.After, upTo), UpTo: upTo, IsReset: r.Contents}
	if k >= 0 {
		if slice.After < s.deletedAt[k] {
			slice.IsReset, slice.DeletedAt = true, s.deletedAt[k]
		}
		existing := s.read(k, slice.After, s.last)
		for _, v := range s.versions[k] {
			if v.erased == 0 && v.commit > slice.After && v.commit <= upTo || slice.IsReset && v == existing {
				slice.Changes = append(slice.Changes, &feedpb.Change{Key: keyOf(k), Start: v.start, Commit: v.commit, Delete: v.deletes})
			}
		}
	}
	if r.After == 0 || slice.IsReset || len(slice.Changes) > 0 {
		response.Slices = append(response.Slices, slice)
	}
	r.After, r.Contents = upTo, false
}
