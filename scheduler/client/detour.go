package client

import (
	"context"
	"slices"
	"time"
)

// A detour is a route through a follower. Every change of the route makes a store report all its
// regions, so the client neither takes nor leaves a detour at the first sign.
const (
	// detourDelay is how long a search runs before it tries detours. Most searches end earlier.
	detourDelay = 200 * time.Millisecond

	// directPatience is how long the leader may still respond directly after a detour has worked. A
	// leader that is only slow responds on both routes at about the same time.
	directPatience = 500 * time.Millisecond

	// directProbes is how many successive probes of the direct route must succeed to end a detour.
	directProbes = 3
)

// detours tries the routes through followers during one search.
type detours struct {
	tracker *tracker
	answers chan<- answer // gets each route that works
	start   func(task func())

	tried []route
	best  answer
	due   <-chan time.Time // fires when the search should take best; nil until a detour has worked
}

// try begins to probe the route through a member, if its answer names another one as the leader.
func (d *detours) try(ctx context.Context, a answer) {
	r := route{addr: a.addr, to: a.leader}
	if a.leader == "" || a.leader == a.addr || slices.Contains(d.tried, r) {
		return
	}
	d.tried = append(d.tried, r)
	d.start(func() { d.keepProbing(ctx, r) })
}

func (d *detours) keepProbing(ctx context.Context, r route) {
	c := d.tracker.c
	if !d.tracker.follows(r) {
		_ = c.o.Env.Sleep(ctx, detourDelay) // the loop checks the context
	}

	for pauses := (backOff{env: c.o.Env}); ctx.Err() == nil; _ = pauses.sleep(ctx) {
		if a, ok := c.members.probeDetour(ctx, r); ok {
			select {
			case d.answers <- a:
			case <-ctx.Done():
			}
			return
		}
	}
}

// add records a detour that works. The first one is taken.
func (d *detours) add(a answer) {
	if d.due == nil {
		d.best, d.due = a, time.After(directPatience)
	}
}

// probeDetour reports whether the leader serves through the follower.
func (m *members) probeDetour(ctx context.Context, r route) (answer, bool) {
	x, err := m.dial(r)
	if err != nil {
		return answer{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	l, err := m.ask(ctx, x)
	return answer{list: l, addr: r.addr, from: x}, err == nil && l.leader == r.to && m.leads(ctx, x) == nil
}

// directRoutes returns where the leader may be: at its advertised address, or with port forwarding
// at a given address that no member advertises.
func (m *members) directRoutes(l list) []route {
	routes := []route{{addr: l.leader}}
	for _, addr := range m.given {
		if !slices.Contains(l.members, addr) {
			routes = append(routes, route{addr: addr})
		}
	}
	return routes
}

// awaitDirect returns when the leader responds steadily on one of routes. ok is false if ctx ends.
func (t *tracker) awaitDirect(ctx context.Context, routes []route) (direct answer, ok bool) {
	next, successes := 0, 0
	for t.c.o.Env.Sleep(ctx, checkInterval) == nil {
		direct = t.c.members.probe(ctx, routes[next].addr)
		if direct.err == nil {
			successes++
			if successes == directProbes {
				return direct, true
			}
			continue
		}

		// After a link has dropped packets, TCP's back-off would hide that it works again.
		t.c.members.disconnect(direct.from)
		next, successes = (next+1)%len(routes), 0
	}
	return answer{}, false
}
