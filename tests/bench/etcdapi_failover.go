package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	longestPause = "longest pause of writes, ms"
	failedWrites = "writes that failed"
)

func stopInOrder(p *process.Process) error { return p.Stop(time.Minute) }

// loseHost measures how long the callers of the other hosts wait after a fault of all processes of the
// host that leads the journal.
func loseHost(fault func(*process.Process) error) runner {
	return func(ctx context.Context, e experiment) (r row, _ error) {
		for range e.turns {
			pause, err := e.measurePause(ctx, fault)
			if err != nil {
				return r, err
			}
			r.Ours = append(r.Ours, pause)
		}
		return r, nil
	}
}

func (p *production) measurePause(ctx context.Context, fault func(*process.Process) error) (r result, err error) {
	clients, err := p.ours.dialEach(ctx, len(p.ours.endpoints))
	if err != nil {
		return r, err
	}
	defer clients.close()

	var running sync.WaitGroup
	defer running.Wait()
	writing, stop := context.WithCancel(ctx)
	defer stop()

	var callers []*steadyCaller
	for i, c := range clients {
		caller := &steadyCaller{}
		callers = append(callers, caller)
		running.Go(func() { caller.run(writing, c, fmt.Sprint("alive/", i)) })
	}

	if err := env.Real().Sleep(ctx, p.duration); err != nil {
		return r, err
	}
	leader, _, err := p.journalLeader(ctx)
	if err != nil {
		return r, err
	}
	at := slices.Index(p.cluster.Stores, leader)
	victims := slices.Compact([]*process.Process{p.cluster.Gateways[at].Process, leader.Process, p.cluster.Members[at].Process})
	defer func() { err = errors.Join(err, p.revive(ctx, at, victims)) }()

	callers = slices.Delete(callers, at, at+1)
	for _, c := range callers {
		c.reset(time.Now())
	}
	for _, victim := range victims {
		if err := fault(victim); err != nil {
			return r, err
		}
	}
	return awaitWrites(ctx, callers, time.Now().Add(p.duration))
}

// awaitWrites waits until each caller has had a success after a time, and returns the figures of all.
func awaitWrites(ctx context.Context, callers []*steadyCaller, after time.Time) (r result, err error) {
	err = process.Poll(ctx, 50*time.Millisecond, func() error {
		r.special = map[string]float64{}
		for _, c := range callers {
			s := c.state()
			if !s.succeeded.After(after) {
				return errors.New("the writes of a surviving gateway have not resumed")
			}
			r.special[longestPause] = max(r.special[longestPause], inMillis(s.longest))
			r.special[failedWrites] += float64(s.failures)
		}
		return nil
	})
	return r, err
}

func (p *production) revive(ctx context.Context, host int, victims []*process.Process) (err error) {
	for _, victim := range victims {
		err = errors.Join(err, victim.Kill())
	}
	if err := cmp.Or(err, p.cluster.StartHost(host)); err != nil {
		return err
	}
	return p.cluster.WaitEtcd(ctx, p.app)
}

// A steadyCaller writes through one gateway, and continues after errors.
type steadyCaller struct {
	mu   sync.Mutex
	seen pauses
}

type pauses struct {
	succeeded time.Time     // the last write
	longest   time.Duration // between two successes
	failures  int
}

func (s *steadyCaller) run(ctx context.Context, c *clientv3.Client, key string) {
	for env.Real().Sleep(ctx, 2*time.Millisecond) == nil {
		_, err := c.Put(ctx, key, "")
		s.record(time.Now(), err)
	}
}

func (s *steadyCaller) record(now time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err != nil {
		s.seen.failures++
		return
	}
	s.seen.longest = max(s.seen.longest, now.Sub(s.seen.succeeded))
	s.seen.succeeded = now
}

func (s *steadyCaller) reset(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = pauses{succeeded: now}
}

func (s *steadyCaller) state() pauses {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen
}
