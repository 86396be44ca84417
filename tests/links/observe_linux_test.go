package links

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const sampleInterval = time.Second

// observations are what an operator could see during a cut.
type observations struct {
	statuses  []status
	readiness [][]readiness // by gateway
	elections []election    // of regions
}

type readiness struct {
	at  time.Time
	err error
}

type election struct {
	at   time.Time
	what string
}

// repeat calls step once in each interval until ctx ends.
func repeat(ctx context.Context, interval time.Duration, step func()) {
	for tick := time.Tick(interval); ctx.Err() == nil; {
		step()
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

// observe returns at the end of the period. Each source has a goroutine, so that a slow one delays
// no other.
func (c *cluster) observe(during period) *observations {
	ctx, cancel := context.WithDeadline(c.t.Context(), during.to)
	defer cancel()
	seen := &observations{readiness: make([][]readiness, len(c.Gateways))}
	var running sync.WaitGroup
	poll := func(step func()) {
		running.Go(func() { repeat(ctx, sampleInterval, step) })
	}

	poll(func() {
		if s := c.status(ctx); s.at.Before(during.to) {
			seen.statuses = append(seen.statuses, s)
		}
	})

	for i, g := range c.Gateways {
		poll(func() {
			err := g.Ready(ctx)
			if now := time.Now(); now.Before(during.to) {
				seen.readiness[i] = append(seen.readiness[i], readiness{now, err})
			}
		})
	}

	terms := map[uint64]uint64{}
	poll(func() {
		leaders, err := c.leaders(c.t.Context())
		if err != nil {
			c.t.Errorf("a store does not report its regions: %v", err)
		}
		for id, r := range leaders {
			if terms[id] != 0 && r.Term > terms[id] {
				seen.elections = append(seen.elections, election{time.Now(), fmt.Sprintf("region %d in term %d", id, r.Term)})
			}
			terms[id] = max(terms[id], r.Term)
		}
	})

	running.Wait()
	return seen
}

// checkLeaders returns the time of the last election, and the number of elections.
func (c *cluster) checkLeaders(during period, seen *observations) string {
	elections, leading := seen.elections, c.parties[leader].role.Name
	for _, s := range seen.statuses {
		if now := s.leader(); now != "" && now != leading {
			leading = now
			elections = append(elections, election{s.at, now})
		}
	}

	last := election{at: during.from}
	for _, e := range elections {
		if e.at.After(last.at) {
			last = e
		}
	}
	if during.to.Sub(last.at) < restPeriod {
		c.t.Errorf("leaders do not come to rest: the last of %d elections is that of %s after %s s",
			len(elections), last.what, seconds(last.at.Sub(during.from)))
	}
	return fmt.Sprintf("%s (%d new)", during.offset(last.at), len(elections))
}
