package member

import (
	"context"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The scheduler's leader is etcd's leader, so the loss of any other member delays nothing. A
// transfer moves etcd's leader, and the election follows it.

// Ours implements election.Turn.
func (m *Member) Ours() bool { return m.Leader() == m.ID() }

// Await implements election.Turn.
func (m *Member) Await(ctx context.Context, ours bool) error {
	for {
		changed := m.etcd.Load().Server.LeaderChangedNotify()
		if m.Ours() == ours {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// HoldOffice serves one term with lead, and yields it to a member that is preferred.
func (r *Roster) HoldOffice(ctx context.Context, l *election.Leadership, lead func(context.Context, *election.Leadership) error) error {
	r.leadership.Store(l)
	defer r.leadership.Store(nil)
	var yielding sync.WaitGroup
	defer yielding.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !r.member.config.single() {
		yielding.Go(func() { r.followPriorities(ctx) })
	}
	return lead(ctx, l)
}

func (r *Roster) followPriorities(ctx context.Context) {
	self := r.member.ID()
	r.preference.healthy = nil
	for r.member.env.Sleep(ctx, r.options.Lease/3) == nil {
		seats := r.candidates(ctx, false)
		if outranked(seats, self) || r.options.ZoneRank(r.options.Self().Zone) > 0 {
			seats = r.candidates(ctx, true)
		}
		if id := r.preference.next(r.member.env.Now(), seats, self); id != 0 {
			if err := r.Transfer(ctx, id); err != nil && ctx.Err() == nil {
				r.member.log.Warn("the preferred member has not taken over", "id", id, "err", err)
			}
		}
	}
}

// candidates is like Seats, but gives members with a wrong clock the lowest priority. Such a leader
// keeps the cluster's time, but logs and reports by its own date.
func (r *Roster) candidates(ctx context.Context, probe bool) []Seat {
	seats := r.Seats(ctx, probe)
	for i := range seats {
		if r.options.WrongClock(seats[i].URL) {
			seats[i].Priority = math.MinInt32
		}
	}
	return seats
}

// SetPriority stores a member's priority.
func (r *Roster) SetPriority(ctx context.Context, id uint64, priority int32) error {
	return r.change(ctx, func(ctx context.Context, _ *localEtcd, kv storage.KV) error {
		return storage.Replace(ctx, kv, storage.Put(storage.PriorityPath(id), []byte(strconv.Itoa(int(priority)))))
	})
}

// Transfer returns when the member with that id serves as the leader. 0 means any other member.
func (r *Roster) Transfer(ctx context.Context, id uint64) error {
	return r.change(ctx, func(ctx context.Context, e *localEtcd, _ storage.KV) (err error) {
		if id != e.id() {
			_, err = r.transfer(ctx, r.candidates(ctx, true), id)
		}
		return err
	})
}

func (r *Roster) transfer(ctx context.Context, seats []Seat, id uint64) (Seat, error) {
	next, err := r.moveLeader(ctx, seats, id)
	for err == nil && r.options.Ask(ctx, next.URL).Leader != next.ID {
		err = errors.Wrapf(r.member.env.Sleep(ctx, 20*time.Millisecond), "member %s has not begun to lead", next.Name)
	}
	return next, err
}

func (r *Roster) moveLeader(ctx context.Context, seats []Seat, id uint64) (Seat, error) {
	e := r.member.etcd.Load()
	next, err := successor(seats, e.id(), id)
	if err != nil {
		return next, err
	}
	r.member.log.Info("transferring the leadership", "to", next.Name)
	_, election := r.member.config.Timing()
	ctx, cancel := context.WithTimeout(ctx, max(2*election, time.Second)) // Raft gives up after one
	defer cancel()
	return next, errors.Wrapf(e.Server.MoveLeader(ctx, e.id(), next.ID), "transfer to member %s", next.Name)
}

// HandOver lets another member lead before this one, the leader, closes. If none can, they elect
// one later.
func (r *Roster) HandOver(ctx context.Context) {
	if !r.member.config.single() {
		_, _ = r.moveLeader(ctx, r.candidates(ctx, true), 0)
	}
}
