package expiry

import (
	"bytes"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
)

const (
	// maxUnread limits the backlog. Beyond it, the whole store is read once instead.
	maxUnread = 4096

	// damagePause is the time after which rows that could not be read are tried again.
	damagePause = time.Minute
)

// unread is a range whose deadlines the index may lack. An empty bound is the store's.
type unread struct {
	from, to []byte
	failed   time.Time // of the last attempt, or zero
}

// backlog is a queue. Its ranges take turns, so that a large one does not hold up the others.
type backlog []unread

func (x *Index) readLater(u unread) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.backlog) == maxUnread {
		x.backlog, u = nil, unread{}
	}
	x.backlog = append(x.backlog, u)
	x.wake()
}

func (x *Index) takeUnread(now time.Time) (_ unread, found bool) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for i, u := range x.backlog {
		if now.Sub(u.failed).Abs() >= damagePause {
			x.backlog = slices.Delete(x.backlog, i, i+1)
			return u, true
		}
	}
	return unread{}, false
}

// readBacklog indexes some rows of the backlog, and reports whether there were any to read.
func (e *Expirer) readBacklog() bool {
	u, found := e.o.Index.takeUnread(e.o.Env.Now())
	if found {
		e.read(u, func(_ []byte, deadline uint64) uint64 { return deadline })
	}
	return found
}

// skipDamage postpones the first region of a range, so that the others are still read. The damaged
// replica will be replaced, and its leader moves to another store meanwhile.
func (e *Expirer) skipDamage(u unread, err error) {
	e.o.Logger.Warn("deadlines could not be read, so some keys may expire late; run flotilla status", "err", err)

	regions := e.o.Replicas.Regions()
	i := slices.IndexFunc(regions, func(r *metapb.Region) bool { return bytes.Compare(u.from, r.EndKey) < 0 })
	if i >= 0 && (len(u.to) == 0 || bytes.Compare(regions[i].EndKey, u.to) < 0) {
		e.o.Index.readLater(unread{from: regions[i].EndKey, to: u.to})
		u.to = regions[i].EndKey
	}

	u.failed = e.o.Env.Now()
	e.o.Index.readLater(u)
}
