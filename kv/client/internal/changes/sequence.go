package changes

import (
	"bytes"
	"cmp"
	"errors"
	"math"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// never is later than every timestamp.
const never = math.MaxUint64

// Options is client.Watch with whole keys.
type Options struct {
	Start, End   []byte
	After, Until uint64
	Contents     bool // needs After
	Transactions bool
	Raw          bool

	// BufferBytes limits the changes that wait for Transactions. One response and the changes of one
	// commit time may exceed it.
	BufferBytes int
}

// Sequence is the state of one watch.
type Sequence struct {
	marks
	o Options

	resolved uint64 // the time of the last Resolved, or the start
	choosing bool   // the start is not known yet, but will not be below resolved
	announce bool   // the start still has to be reported as Resolved
	limit    uint64 // Until, or the end of this pass; no mark rises beyond it

	buffer   buffer
	shrinkAt int
	events   []Event
}

// New returns a sequence in which all keys are unserved.
func New(o Options) *Sequence {
	o.Until = cmp.Or(o.Until, never)
	choosing := o.After == 0 && !o.Raw
	return &Sequence{
		marks: marks{parts: []part{{o.Start, state{mark: o.After}}}, end: o.End},
		o:     o, resolved: o.After, limit: o.Until, shrinkAt: o.BufferBytes,
		choosing: choosing, announce: !o.Raw && (choosing || o.Contents || o.After == o.Until),
	}
}

// Resolved returns the time up to which all changes have been delivered.
func (s *Sequence) Resolved() uint64 { return s.resolved }

// Choosing reports whether a watch from now has not found its start yet.
func (s *Sequence) Choosing() bool { return s.choosing }

// Buffered returns the time that must be resolved for the buffer to become empty.
func (s *Sequence) Buffered() uint64 { return s.buffer.newest }

// Limit returns the time after which the present streams need not send changes, or 0.
func (s *Sequence) Limit() uint64 {
	if s.limit == never {
		return 0
	}
	return s.limit
}

// Done reports whether the watch has reached Until.
func (s *Sequence) Done() bool { return !s.announce && s.resolved == s.o.Until }

// NextPass reports whether a pass has ended. All keys are then unserved, and need new streams.
func (s *Sequence) NextPass() bool {
	if s.resolved < s.limit || s.limit == s.o.Until {
		return false
	}
	s.parts = []part{{s.o.Start, state{mark: s.resolved, answered: true}}}
	s.limit, s.shrinkAt = s.o.Until, s.o.BufferBytes
	return true
}

// Apply takes over a store's response, and returns the events that are due. They must be delivered
// even with an error, which means that the store's stream must be replaced.
func (s *Sequence) Apply(store uint64, r *feedpb.WatchResponse) (events []Event, err error) {
	err = s.apply(store, r)
	s.advance()
	if s.buffer.bytes > s.shrinkAt {
		s.limit = s.buffer.shrink(s.o.BufferBytes / 2)
		s.shrinkAt = s.buffer.bytes + s.o.BufferBytes/2
	}
	s.join()
	events, s.events = s.events, nil
	return events, err
}

func (s *Sequence) apply(store uint64, r *feedpb.WatchResponse) error {
	for _, slice := range r.Slices {
		if err := s.applySlice(store, slice); err != nil {
			return err
		}
	}
	for _, ended := range r.Ended {
		parts, err := s.servedBy(store, ended.Start, ended.End)
		if err != nil {
			return err
		}
		unassign(parts, store)
	}
	for i := 0; i < len(s.parts) && r.Resolved != 0; i++ {
		if p := &s.parts[i]; p.store == store && p.request <= r.Requests {
			p.request = 0
			p.raise(min(r.Resolved, s.limit))
		}
	}
	return nil
}

// A store does not know which start the watch has chosen, so its reset can be older than that. A new
// stream gets the reset at the right time.
var errEarlyReset = errors.New("a reset is older than the mark of its keys")

func (s *Sequence) applySlice(store uint64, slice *feedpb.Slice) error {
	parts, err := s.servedBy(store, slice.Start, slice.End)
	if err != nil {
		return err
	}
	for _, c := range slice.Changes {
		if bytes.Compare(c.Key, slice.Start) < 0 || !Before(c.Key, slice.End) {
			return errNotAsked
		}
	}
	switch _, high, _ := extremes(parts); {
	case s.choosing:
		s.resolved = max(s.resolved, slice.DeletedAt)
	case slice.IsReset && slice.After < high && !s.o.Raw:
		return errEarlyReset
	default:
		s.accept(parts, slice)
	}
	for i := range parts {
		parts[i].raise(min(max(slice.After, slice.UpTo), s.limit))
	}
	return nil
}

// accept passes on what is new in a slice, whose marks have not been raised yet.
func (s *Sequence) accept(parts []part, slice *feedpb.Slice) {
	isContents := func(c *feedpb.Change) bool { return slice.IsReset && c.Commit <= slice.After && !c.Delete }
	if _, _, answered := extremes(parts); slice.IsReset && (slice.After < s.limit || s.o.Contents && !answered) {
		reset := &feedpb.Slice{Start: slice.Start, End: slice.End, After: slice.After, DeletedAt: slice.DeletedAt}
		for _, c := range slice.Changes {
			if isContents(c) {
				reset.Changes = append(reset.Changes, c)
			}
		}
		s.pass(entry{reset: reset})
	}
	for _, c := range slice.Changes {
		if !isContents(c) && (s.o.Raw || c.Commit > parts[find(parts, c.Key)].mark && c.Commit <= s.limit) {
			s.pass(entry{change: c})
		}
	}
}

// pass delivers an entry, or buffers it. A reset at the resolved time has nothing to wait for, so
// contents of any size need no buffer.
func (s *Sequence) pass(e entry) {
	if s.o.Transactions && e.time() > s.resolved {
		s.buffer.add(e)
	} else {
		s.events = e.appendTo(s.events)
	}
}

// advance reports the start, and a risen resolved time.
func (s *Sequence) advance() {
	low, high, answered := extremes(s.parts)
	if !answered {
		return
	}
	if s.choosing {
		s.choosing, s.resolved = false, min(max(s.resolved, high), s.limit)
		for i := range s.parts {
			s.parts[i].mark = s.resolved
		}
	}
	if s.announce {
		s.announce = false
		s.events = append(s.events, Event{Kind: Resolved, Resolved: s.resolved})
	}
	if low > s.resolved {
		s.resolved = low
		s.events = s.buffer.release(s.events, low)
	}
}
