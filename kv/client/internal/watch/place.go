package watch

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
)

const (
	firstPause, longestPause = 20 * time.Millisecond, 2 * time.Second

	// avoidFor is how long other replicas are preferred after the stream to a store has broken.
	avoidFor = 10 * time.Second

	// refreshTimeout limits the wait for the scheduler if the cache has an answer too.
	refreshTimeout = time.Second
)

// located is the keys of an unserved range that lie in one region.
type located struct {
	changes.Unserved
	region *cache.Region
}

// startPlacing starts the task that finds the regions of the unserved ranges. Only its result assigns
// keys, so they are still unserved by then.
func (l *loop) startPlacing(ctx context.Context) {
	if l.placing || !l.unserved {
		return
	}
	l.unserved = false
	ranges := l.sequence.Unserved()
	if len(ranges) == 0 {
		return
	}
	l.placing = true
	failures := slices.MinFunc(ranges, func(a, b changes.Unserved) int { return a.Failures - b.Failures }).Failures
	pause := l.pause(max(failures, l.failedLookups))
	l.Env.Go(func() {
		if l.Env.Sleep(ctx, pause) != nil {
			return
		}
		found, err := l.locate(ctx, ranges)
		l.mailbox.post(func() error {
			l.placing = false
			l.assign(found)
			return l.afterLookup(err)
		})
	})
}

// pause returns between half and all of a limit that doubles with each failure.
func (c *Config) pause(failures int) time.Duration {
	if failures == 0 {
		return 0
	}
	half := min(firstPause<<min(failures-1, 16), longestPause) / 2
	return half + time.Duration(c.Env.Rand().Int64N(int64(half)))
}

func (l *loop) afterLookup(err error) error {
	switch {
	case err == nil:
		l.failedLookups = 0
		return nil
	case l.IsFinal(err):
		return err
	}
	l.failedLookups++
	return l.retry(err)
}

// locate divides ranges by regions. After an error it returns those that it has found.
func (c *Config) locate(ctx context.Context, ranges []changes.Unserved) (found []located, _ error) {
	refresh := true
	for _, rest := range ranges {
		for more := true; more; {
			bound := c.Keys.Bound(rest.Start)
			// After one failure, another cached replica usually serves the range.
			if refresh && rest.Failures > 1 {
				brief, cancel := env.WithTimeout(ctx, c.Env, refreshTimeout)
				err := c.Regions.Refresh(brief, bound)
				cancel()
				if c.IsFinal(err) {
					return found, err
				}
				refresh = err == nil
			}
			r, err := c.Regions.Locate(ctx, bound)
			if err != nil {
				return found, err
			}
			part := rest
			if part.End, more = c.endIn(r, rest.End); more {
				rest.Start = part.End
			}
			found = append(found, located{part, r})
		}
	}
	return found, nil
}

// endIn limits the end of a range to a region, and reports whether the range continues beyond that.
// It ignores a bound of the other kind of data, for which the store refuses the watch.
func (c *Config) endIn(r *cache.Region, end []byte) (_ []byte, more bool) {
	if bound, ok := c.Keys.OfBound(r.Meta.EndKey); ok && len(bound) > 0 && changes.Before(bound, end) {
		return bound, true
	}
	return end, false
}

// assign chooses the stores, and asks each for its neighbouring regions as one range.
func (l *loop) assign(found []located) {
	now := l.Env.Now()
	for len(found) > 0 {
		store, n := l.choose(found[0], now), 1
		for n < len(found) && bytes.Equal(found[n-1].End, found[n].Start) && l.choose(found[n], now) == store {
			n++
		}
		s := l.streamTo(store)
		s.resolved = 0
		l.sequence.Assign(found[0].Start, found[n-1].End, store, s.add)
		found = found[n:]
	}
}

// choose prefers the leader, whose marks are the most recent, and stores that have not broken. After
// repeated failures it takes all replicas in turn.
func (l *loop) choose(r located, now time.Time) (store uint64) {
	peers := r.region.Meta.Peers
	if r.Failures <= 1 {
		leader := slices.Index(peers, r.region.Peer)
		for i := range peers {
			if store := peers[(leader+i)%len(peers)].StoreId; store != r.LastStore && !l.avoids(store, now) {
				return store
			}
		}
	}
	last := slices.IndexFunc(peers, func(p *metapb.Peer) bool { return p.StoreId == r.LastStore })
	return peers[(last+1)%len(peers)].StoreId
}

func (l *loop) avoids(store uint64, now time.Time) bool { return now.Sub(l.broken[store]) <= avoidFor }
