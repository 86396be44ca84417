package server

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The scheduler's leader is etcd's leader, so the loss of any other member delays nothing. A
// transfer moves etcd's leader, and the election follows it.

// Ours implements election.Turn.
func (m *etcdMember) Ours() bool { return m.Server.Leader() == m.Server.MemberID() }

// Await implements election.Turn.
func (m *etcdMember) Await(ctx context.Context, ours bool) error {
	for {
		changed := m.Server.LeaderChangedNotify()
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

// holdOffice serves one term, and yields it to a member of higher priority.
func (s *Server) holdOffice(ctx context.Context, l *election.Leadership) error {
	s.leadership.Store(l)
	defer s.leadership.Store(nil)
	var yielding sync.WaitGroup
	defer yielding.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !s.config.single() {
		yielding.Go(func() { roster{s}.followPriorities(ctx) })
	}
	return s.lead(ctx, l)
}

func (s roster) followPriorities(ctx context.Context) {
	self := s.etcd.Load().id()
	s.preference.healthy = nil
	for s.env.Sleep(ctx, s.config.leaseTime()/3) == nil {
		seats := s.Seats(ctx, false)
		if outranked(seats, self) {
			seats = s.Seats(ctx, true)
		}
		if id := s.preference.next(s.env.Now(), seats, self); id != 0 {
			if err := s.Transfer(ctx, id); err != nil && ctx.Err() == nil {
				s.log.Warn("the member of the highest priority has not taken over", "id", id, "err", err)
			}
		}
	}
}

// SetPriority stores a member's priority.
func (s roster) SetPriority(ctx context.Context, id uint64, priority int32) error {
	return s.change(ctx, func(ctx context.Context, _ *etcdMember, kv storage.KV) error {
		return storage.Replace(ctx, kv, storage.Put(storage.PriorityPath(id), []byte(strconv.Itoa(int(priority)))))
	})
}

// Transfer returns when the member with that id serves as the leader. 0 means any other member.
func (s roster) Transfer(ctx context.Context, id uint64) error {
	return s.change(ctx, func(ctx context.Context, m *etcdMember, _ storage.KV) (err error) {
		if id != m.id() {
			_, err = s.transfer(ctx, s.Seats(ctx, true), id)
		}
		return err
	})
}

func (s roster) transfer(ctx context.Context, seats []api.Seat, id uint64) (api.Seat, error) {
	next, err := s.moveLeader(ctx, seats, id)
	for err == nil && s.leaderKnownTo(ctx, next.URL) != next.ID {
		err = errors.Wrapf(s.env.Sleep(ctx, 20*time.Millisecond), "member %s has not begun to lead", next.Name)
	}
	return next, err
}

func (s roster) moveLeader(ctx context.Context, seats []api.Seat, id uint64) (api.Seat, error) {
	m := s.etcd.Load()
	next, err := successor(seats, m.id(), id)
	if err != nil {
		return next, err
	}
	s.log.Info("transferring the leadership", "to", next.Name)
	_, election := s.config.timing()
	ctx, cancel := context.WithTimeout(ctx, max(2*election, time.Second)) // Raft gives up after one
	defer cancel()
	return next, errors.Wrapf(m.Server.MoveLeader(ctx, m.id(), next.ID), "transfer to member %s", next.Name)
}

// handOver lets another member lead before this one closes. If none can, they elect one later.
func (s roster) handOver(ctx context.Context) {
	if s.Leading() && !s.config.single() {
		_, _ = s.moveLeader(ctx, s.Seats(ctx, true), 0)
	}
}

// termKV ends writes with their term. A leader that is cut off would otherwise keep its callers
// waiting for etcd's time-out, while another member serves.
type termKV struct {
	storage.KV
	term context.Context
}

func (kv termKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(kv.term, cancel)()
	revision, err := kv.KV.Commit(ctx, txn)
	if err != nil && kv.term.Err() != nil {
		err = errNotLeader
	}
	return revision, err
}
