//go:build linux

package year

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// pulses measures how long the callers of the applications wait between two successes.
type pulses struct {
	mu  sync.Mutex
	all []*pulse
}

// A pulse belongs to one caller.
type pulse struct {
	of          *pulses
	app, caller string

	last    time.Time // its last success
	longest time.Duration
}

func (p *pulses) add(app, caller string) *pulse {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.all = append(p.all, &pulse{of: p, app: app, caller: caller})
	return p.all[len(p.all)-1]
}

func (p *pulse) beat() {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()

	now := time.Now()
	if !p.last.IsZero() {
		pause := now.Sub(p.last)
		p.longest = max(p.longest, pause)
		if pause > time.Second {
			record("pauses", p.last, "%s, %s: %.1f s", p.app, p.caller, pause.Seconds())
		}
	}
	p.last = now
}

// await waits until every caller of Flotilla has had a success after a moment.
func (p *pulses) await(t *testing.T, moment time.Time) {
	t.Helper()
	wait.NoError(t, "all applications work", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()

		for _, c := range p.all {
			if c.last.Before(moment) && usesFlotilla(c.app) {
				return fmt.Errorf("%s of %s has had no success since %s", c.caller, c.app, c.last.Format(time.TimeOnly))
			}
		}
		return nil
	})
}

// take returns the longest pause of each application since the last call.
func (p *pulses) take() map[string]time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	longest := map[string]time.Duration{}
	for _, c := range p.all {
		longest[c.app] = max(longest[c.app], c.longest, time.Since(c.last))
		c.longest = 0
	}
	return longest
}

// A crew is the goroutines of an application.
type crew struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newCrew(t *testing.T) *crew {
	c := new(crew)
	c.ctx, c.cancel = context.WithCancel(t.Context())
	t.Cleanup(c.stop)
	return c
}

func (c *crew) stop() {
	c.cancel()
	c.running.Wait()
}

// repeat calls work, with pauses, until the crew stops. Errors are logged, since faults cause them.
func (c *crew) repeat(name string, pause time.Duration, work func(context.Context) error) {
	c.running.Go(func() {
		for env.Real().Sleep(c.ctx, pause) == nil {
			if err := work(c.ctx); err != nil && c.ctx.Err() == nil {
				record("errors", time.Now(), "%s: %v", name, err)
			}
		}
	})
}

// attemptTime is how long a caller waits before it tries again, which takes it to another gateway.
const attemptTime = time.Second

// attempt limits work to attemptTime.
func attempt(work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, attemptTime)
		defer cancel()
		return work(ctx)
	}
}
