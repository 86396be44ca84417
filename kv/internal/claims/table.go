package claims

import (
	"cmp"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
)

const (
	longestTTL    = time.Minute
	claimsPerUser = 64

	// retention is how long a store keeps a claim that is not in force.
	retention = 30 * 24 * time.Hour
)

// Options configure a Table.
type Options struct {
	Now    func() time.Time
	Logger *slog.Logger

	// Dropped reports whether the keyspace with an id has been dropped.
	Dropped func(keyspace uint32) bool

	// Save replaces the stored claims, and Saved is what it was last given. Both may be nil. With
	// nil, Save removes the stored claims, which must succeed even on a full disk.
	Save  func([]byte) error
	Saved []byte
}

// Table holds the claims of one store. It is safe for concurrent use.
type Table struct {
	o Options

	// ranges has those of each claim, so that a write elsewhere needs no lock.
	ranges     atomic.Pointer[[]spans]
	generation atomic.Pointer[Generation]

	mu     sync.Mutex
	claims []*claim
	older  []*Generation // that may still have writes
}

// claim is one claim on this store. The exported fields are stored.
type claim struct {
	ID      uint64    `json:"id"`
	User    string    `json:"user,omitempty"`
	Run     uint64    `json:"run"`
	Ranges  spans     `json:"ranges,omitempty"` // replaced, but never changed
	Renewed time.Time `json:"renewed"`
	Ended   bool      `json:"ended,omitempty"`

	sequence uint64
	until    time.Time     // when it is suspended
	writing  int           // its own writes in progress
	earlier  []*Generation // have the writes that were admitted before it came into force
}

func (c *claim) inForce(now time.Time) bool { return !c.Ended && now.Before(c.until) }

// span is a range in the keyspace with an id, or in none.
type span struct {
	keyspace.Range
	Keyspace uint32 `json:",omitempty"`
}

func (s span) equal(other span) bool {
	return s.Keyspace == other.Keyspace && slices.Equal(s.Start, other.Start) && slices.Equal(s.End, other.End)
}

// spans are sorted, and do not overlap.
type spans []span

// from returns the spans that end after a key.
func (all spans) from(key []byte) spans {
	return all[sort.Search(len(all), func(i int) bool { return keyspace.Range{End: all[i].End}.Contains(key) }):]
}

// overlaps reports whether a claim has a key of a range. A dropped keyspace no longer counts, because
// the scheduler must delete its keys, and another keyspace may take its prefix.
func (t *Table) overlaps(c *claim, r keyspace.Range) bool {
	for _, s := range c.Ranges.from(r.Start) {
		if !s.Overlaps(r) {
			break
		}
		if !t.o.Dropped(s.Keyspace) {
			return true
		}
	}
	return false
}

// New returns a table in which the saved claims are suspended.
func New(o Options) *Table {
	t := &Table{o: o}
	t.generation.Store(new(Generation))
	t.load()
	t.publish()
	return t
}

// publish follows each change of the claims' ranges. It also removes what is no longer needed.
// REQUIRES: t.mu.
func (t *Table) publish() {
	now := t.o.Now()
	t.claims = slices.DeleteFunc(t.claims, func(c *claim) bool { return now.Sub(c.Renewed) > retention })

	var all []spans
	for _, c := range t.claims {
		if c.Ended && c.writing == 0 {
			c.Ranges = nil
		}
		if len(c.Ranges) > 0 {
			all = append(all, c.Ranges)
		}
	}
	t.ranges.Store(&all)
}

// find returns a claim, or nil. REQUIRES: t.mu.
func (t *Table) find(id uint64) *claim {
	if i := slices.IndexFunc(t.claims, func(c *claim) bool { return c.ID == id }); i >= 0 {
		return t.claims[i]
	}
	return nil
}

// update serves a request of a user who may write the ranges.
func (t *Table) update(user string, r *claimpb.ClaimRequest, ranges spans) (*claimpb.ClaimResponse, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	c, other := t.find(r.Id), t.occupant(r.Id, ranges)
	response := &claimpb.ClaimResponse{Known: c != nil}
	switch {
	case c != nil && c.Ended:
		response.Outcome = claimpb.Outcome_ENDED
	case c != nil && r.Run < c.Run:
		response.Outcome = claimpb.Outcome_SUPERSEDED
	case c != nil && r.Run == c.Run && r.Sequence < c.sequence:
		return nil, status.Error(codes.Aborted, "a later request has overtaken this one")
	case other != nil && r.TtlMillis > 0:
		response.Outcome, response.OtherSequence = claimpb.Outcome_OCCUPIED, other.sequence
	case c == nil && !t.evict(user):
		return nil, status.Errorf(codes.ResourceExhausted, "a user can run %d restores at a time", claimsPerUser)
	case c == nil:
		c = &claim{ID: r.Id, User: user}
		t.claims = append(t.claims, c)
		fallthrough
	default:
		return response, t.grant(c, r, ranges)
	}
	return response, nil
}

// occupant returns another claim that is in force in one of the ranges, or nil. REQUIRES: t.mu.
func (t *Table) occupant(id uint64, ranges spans) *claim {
	now := t.o.Now()
	for _, c := range t.claims {
		overlaps := func(s span) bool { return t.overlaps(c, s.Range) }
		if c.ID != id && c.inForce(now) && slices.ContainsFunc(ranges, overlaps) {
			return c
		}
	}
	return nil
}

// grant applies a request to its claim. REQUIRES: t.mu.
func (t *Table) grant(c *claim, r *claimpb.ClaimRequest, ranges spans) error {
	now := t.o.Now()
	changed := r.End || r.Run != c.Run || !slices.EqualFunc(ranges, c.Ranges, span.equal)
	c.Run, c.sequence, c.Renewed, c.Ended = r.Run, r.Sequence, now, r.End
	c.until = now.Add(min(time.Duration(r.TtlMillis)*time.Millisecond, longestTTL))
	if !changed {
		return nil
	}

	// In this order, each raw write either sees the ranges, or is counted in an earlier generation.
	c.Ranges = ranges
	t.publish()
	c.earlier = t.nextGeneration()
	return t.save()
}

// evict reports whether a user may have another claim. At the limit it removes the user's oldest
// ended claim, or else the oldest suspended one. REQUIRES: t.mu.
func (t *Table) evict(user string) bool {
	var ended, suspended *claim
	count, now := 0, t.o.Now()
	for _, c := range t.claims {
		if c.User != user {
			continue
		}

		count++
		switch {
		case c.inForce(now) || c.writing > 0:
		case c.Ended:
			ended = cmp.Or(ended, c)
		default:
			suspended = cmp.Or(suspended, c)
		}
	}
	if count < claimsPerUser {
		return true
	}

	victim := cmp.Or(ended, suspended)
	t.claims = slices.DeleteFunc(t.claims, func(c *claim) bool { return c == victim })
	return victim != nil
}
