package raftstore

import (
	"context"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/loop"
)

// Part is a kind of loop of a manual store. Parts may be stepped in any order and at any
// pace: in a running store they are different goroutines.
type Part uint8

// The parts, in the order in which a write passes them.
const (
	RaftPart       Part = iota // the raft workers: one round each; then the liveness tracker
	LogPart                    // the log writer: one write and one sync
	ApplyPart                  // the apply workers: one round each
	BackgroundPart             // one item of every background worker
	Parts
)

// Step runs one step of every loop of a manual store, in a fixed order, and reports whether
// there was any work.
func (s *Store) Step() bool {
	did := false
	for p := range Parts {
		did = s.StepPart(p) || did
	}
	return did
}

// StepPart runs one step of every loop of a part, and reports whether there was any work.
func (s *Store) StepPart(p Part) bool {
	did := false
	if p == BackgroundPart {
		did = s.stepBackground()
	}
	for _, l := range s.loopsOf(p) {
		if s.state.Load() != stopped {
			did = l.Step() || did
		}
	}
	if s.state.Load() == stopped {
		s.stopLoops()
		return false
	}
	return did
}

// stepBackground processes one item of every background worker.
func (s *Store) stepBackground() bool {
	did := false
	for _, w := range s.backgroundWorkers() {
		did = w.Step(context.Background()) || did
	}
	if s.snapshots != nil {
		did = s.snapshots.Step(context.Background()) || did
	}
	return did
}

// allLoops returns the loops in the order of Step.
func (s *Store) allLoops() (loops []loop.Loop) {
	for p := range Parts {
		loops = append(loops, s.loopsOf(p)...)
	}
	return loops
}

func (s *Store) loopsOf(p Part) (loops []loop.Loop) {
	switch p {
	case RaftPart:
		for _, w := range s.raftWorkers {
			loops = append(loops, w)
		}
		loops = append(loops, s.liveness)
	case LogPart:
		loops = append(loops, s.logWriter)
	case ApplyPart:
		for _, w := range s.applyWorkers {
			loops = append(loops, w)
		}
	case BackgroundPart:
		loops = append(loops, s.disk, s.engine, s.throttle)
	case Parts:
	}
	return loops
}

// backgroundWorker is a loop.Worker of any item type.
type backgroundWorker interface {
	Step(context.Context) bool
	Run(context.Context)
}

func (s *Store) backgroundWorkers() []backgroundWorker {
	all := []backgroundWorker{s.logKeeper}
	for _, w := range s.splitter.Workers() {
		all = append(all, w)
	}
	all = append(all, s.consistency.hashes)
	if s.reporter.queue != nil {
		all = append(all, s.reporter.queue)
	}
	return all
}

// newPacer returns a rate limit for background reads. A manual store never waits.
func (s *Store) newPacer(bytesPerSecond int64) *env.Pacer {
	if s.options.Manual {
		bytesPerSecond = 0
	}
	return env.NewPacer(env.Real(), bytesPerSecond)
}
