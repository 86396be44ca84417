package raftstore

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// StepLoop runs one step of one loop of a manual store, so that a test can let
// the others lag.
func (s *Store) StepLoop(i int) {
	loops := s.allLoops()
	if s.state.Load() != stopped {
		loops[i%len(loops)].Step()
	}
}

// TickUntil runs the ticker of a manual store.
func (s *Store) TickUntil(ctx context.Context) { s.tickUntil(ctx) }

// FailRound lets a round fail that has entries to apply.
func (s *Store) FailRound(err error, entries *apply.Entries) {
	w := s.raftWorkers[0]
	w.out.Err = err
	w.out.Apply = append(w.out.Apply, entries)
	s.carryOut(&w.out, s.now())
}

// BootstrapBeside is Bootstrap for a further region.
func (s *Store) BootstrapBeside(r *metapb.Region, campaign bool) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	return s.bootstrap(r, campaign)
}

// Reserves reports whether the store holds a region's snapshot that is not durably installed.
func (s *Store) Reserves(region uint64) bool { return s.arrivals.find(region) != nil }

// Registered returns how many peers the raft workers of a manual store hold, including
// unreachable ones.
func (s *Store) Registered() (n int) {
	for _, w := range s.raftWorkers {
		n += len(w.members)
	}
	return n
}

// Write is Submit for tests that wait.
func (s *Store) Write(ctx context.Context, ref region.Ref, w *Write) error {
	answer := make(chan error, 1)
	s.Submit(ref, w, func(err error) { answer <- err })
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Snapshot is SubmitRead for tests that wait.
func (s *Store) Snapshot(ctx context.Context, ref region.Ref) (*Snapshot, error) {
	type answer struct {
		view *Snapshot
		err  error
	}
	answers := make(chan answer, 1)
	s.SubmitRead(ref, Read{}, func(view *Snapshot, err error) { answers <- answer{view, err} })
	select {
	case a := <-answers:
		return a.view, a.err
	case <-ctx.Done():
		go func() {
			if a := <-answers; a.view != nil {
				a.view.Close()
			}
		}()
		return nil, ctx.Err()
	}
}
