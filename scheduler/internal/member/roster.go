package member

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// ProbeTimeout is how long a member may take to show that it is healthy.
const ProbeTimeout = time.Second

// RosterOptions connect a Roster to its scheduler.
type RosterOptions struct {
	Lease time.Duration // of the scheduler's leader

	Self func() Report                                // returns this member's report
	Ask  func(ctx context.Context, url string) Report // asks the member at a client URL

	// ZoneRank returns how much the leader should be in a zone. Lower is better, and 0 is the best.
	ZoneRank func(zone string) int

	// WrongClock reports whether the member at a client URL has a date that the other hosts reject.
	WrongClock func(url string) bool
}

// Report is what a scheduler says about itself. It is zero if the scheduler does not respond.
type Report struct {
	Leader  uint64 // the id of the scheduler that serves as the leader; 0 if none is known
	Release string // of Flotilla; empty if it is unknown
	Zone    string
}

// Roster lists and changes the members and their leader. It implements api.Roster.
type Roster struct {
	member  *Member
	options RosterOptions

	leadership atomic.Pointer[election.Leadership] // nil on a follower
	changing   chan struct{}                       // holds a token while the members or the leader change
	preference preference                          // used by one term at a time
}

// NewRoster returns the roster of m's cluster.
func NewRoster(m *Member, o RosterOptions) *Roster {
	return &Roster{
		member: m, options: o, changing: make(chan struct{}, 1),
		preference: preference{wait: o.Lease, yielded: make(map[uint64]yield)},
	}
}

// Seats lists the members from this one's copy of the database. With probe it asks each for the
// leader: a member that knows one is healthy.
func (r *Roster) Seats(ctx context.Context, probe bool) []Seat {
	e := r.member.etcd.Load()
	members := e.Server.Cluster().Members()
	seats := make([]Seat, len(members))
	var probes sync.WaitGroup
	for i, x := range members {
		seat := &seats[i]
		*seat = Seat{ID: uint64(x.ID), Name: x.Name, Learner: x.IsLearner}
		if stored, err := e.client.Get(ctx, storage.PriorityPath(seat.ID), clientv3.WithSerializable()); err == nil && len(stored.Kvs) > 0 {
			priority, _ := strconv.ParseInt(string(stored.Kvs[0].Value), 10, 32) // 0 if it is damaged
			seat.Priority = int32(priority)
		}
		if len(x.ClientURLs) > 0 {
			seat.URL = x.ClientURLs[0]
		}
		switch {
		case !probe:
		case seat.ID == e.id():
			r.fill(seat, r.options.Self())
		case seat.URL != "":
			probes.Go(func() { r.fill(seat, r.options.Ask(ctx, seat.URL)) })
		}
	}
	probes.Wait()
	return seats
}

func (r *Roster) fill(seat *Seat, report Report) {
	seat.Healthy, seat.Release = report.Leader != 0, report.Release
	seat.Zone, seat.ZoneRank = report.Zone, r.options.ZoneRank(report.Zone)
}

// change runs one change at a time, on the leader. kv is guarded by its term.
func (r *Roster) change(ctx context.Context, do func(ctx context.Context, e *localEtcd, kv storage.KV) error) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	select {
	case r.changing <- struct{}{}:
		defer func() { <-r.changing }()
	case <-ctx.Done():
		return errors.Wrap(ctx.Err(), "another change of the members is in progress")
	}
	l := r.leadership.Load()
	if l == nil || !l.Valid() {
		return errors.New("this member does not lead")
	}
	e := r.member.etcd.Load()
	return do(ctx, e, storage.Guarded(e.kv, l.Guard()))
}
