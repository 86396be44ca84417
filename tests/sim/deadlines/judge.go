package deadlines

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

const (
	// maxDelay is how long a due key may remain in a healthy cluster. A clock may still have to be
	// corrected, and the lock of a dead client or store to expire.
	maxDelay = 12 * time.Second

	// rounding covers a time and a time to live, which are both whole milliseconds.
	rounding = 2 * time.Millisecond
)

// version is the newest version of a key that exists.
type version struct {
	deadline time.Time // zero: none
	written  time.Time
}

// onVersion judges a new version. The ledger checks that those of a key arrive in order.
func (r *Run) onVersion(key string, stored mvcc.Version) {
	v := version{written: r.Now()}
	if stored.Deadline != 0 {
		v.deadline = time.UnixMilli(int64(stored.Deadline))
	}
	r.World.Sayf("transaction %d writes %q: %v, deadline %s", stored.Start, key, stored.Kind, show(v.deadline))

	if c := r.commits[stored.Start]; c != nil {
		r.judgeWrite(c, key, v.deadline)
	} else {
		r.judgeExpiry(key)
	}

	if stored.Kind == mvcc.Delete {
		delete(r.newest, key)
	} else {
		r.newest[key] = v
	}
}

func (r *Run) judgeExpiry(key string) {
	r.count(sim.ExpiredKeys)
	switch deadline := r.newest[key].deadline; {
	case deadline.IsZero():
		r.World.Fail("a store deletes %q, which has no deadline", key)
	case deadline.After(r.Now().Add(maxSkew)):
		r.World.Fail("a store deletes %q %v before its deadline", key, deadline.Sub(r.Now()))
	}
}

func (r *Run) judgeWrite(c *commit, key string, deadline time.Time) {
	previous := r.newest[key].deadline
	if !previous.IsZero() && previous.Before(r.Now()) {
		r.count(sim.WritesOfDueKeys)
	}

	var earliest, latest time.Time
	switch w := c.writes[slices.IndexFunc(c.writes, func(w write) bool { return w.key == key })]; w.op {
	case putTTL:
		earliest, latest = r.startOfTTL(c)
		earliest, latest = earliest.Add(w.ttl), latest.Add(w.ttl)
	case putUntil:
		earliest, latest = w.deadline, w.deadline.Add(time.Millisecond)
	case increment:
		earliest, latest = previous, previous
		if !previous.IsZero() {
			r.count(sim.KeptDeadlines)
		}
	case put, remove, lockOnly:
	}

	if deadline.Before(earliest) || deadline.After(latest) {
		r.World.Fail("%q gets the deadline %s instead of %s to %s", key, show(deadline), show(earliest), show(latest))
	}
}

// startOfTTL returns the bounds of the time from which a transaction's times to live may count.
func (r *Run) startOfTTL(c *commit) (earliest, latest time.Time) {
	earliest, latest = c.called.Add(-maxSkew-rounding), r.Now().Add(maxSkew+rounding)

	// While a wall clock is wrong, the client's monotonic clock stands in for it. That drifts, and the
	// client does not know when during Begin its timestamp was allocated.
	jumps := r.jumpsSince(c.began)
	if len(jumps) > 0 {
		earliest = earliest.Add(-c.called.Sub(c.began) * sim.DriftPerMille / 1000)
		latest = latest.Add(r.Now().Sub(c.began) * (1000 + sim.DriftPerMille) / 1000)
	}

	// One wrong clock must not matter, except that a store's may postpone a deadline. But a slow
	// transaction may meet two in turn.
	for _, j := range jumps {
		if len(jumps) > 1 || j.ofStore && j.by > 0 {
			earliest, latest = earliest.Add(min(j.by, 0)), latest.Add(max(j.by, 0))
		}
	}
	return earliest, latest
}

// Pending returns an error while a key is due, or will soon be. It fails the run if one is late in a
// cluster that has been healthy since the given time.
func (r *Run) Pending(healthy time.Time, locked func(key string) bool) (err error) {
	for _, key := range slices.Sorted(maps.Keys(r.newest)) {
		v := r.newest[key]
		if v.deadline.IsZero() || v.deadline.After(healthy.Add(coldTTL)) || r.timestampsAhead() && locked(key) {
			continue
		}

		err = fmt.Errorf("%q has the deadline %s, and remains", key, show(v.deadline))
		if now := r.Now(); min(now.Sub(healthy), now.Sub(v.deadline), now.Sub(v.written)) > maxDelay {
			r.World.Fail("%v", err)
		}
	}
	return err
}

// Scan reads all keys, which resolves their locks. It returns an error unless it finds exactly those
// that were last written without a deadline. The ledger judges the values.
func (r *Run) Scan(ctx context.Context, client *kv.Client) error {
	return client.View(ctx, func(tx *kv.Tx) error {
		var found []string
		for entry, err := range tx.Entries(ctx, kv.Scan{}) {
			if err != nil {
				return err
			}
			if !entry.Deadline.IsZero() {
				return fmt.Errorf("a scan finds %q with the deadline %s", entry.Key, show(entry.Deadline))
			}
			found = append(found, string(entry.Key))
		}

		if want := slices.Sorted(maps.Keys(r.newest)); !slices.Equal(found, want) {
			return fmt.Errorf("a scan finds the keys %q instead of %q", found, want)
		}
		return nil
	})
}

// show prints a deadline like the times of the time line.
func show(deadline time.Time) string {
	if deadline.IsZero() {
		return "none"
	}
	return deadline.Sub(sim.Epoch).String()
}
