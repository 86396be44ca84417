package client

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A check of the leader begins within checkInterval of the last one, and takes at most
// checkTimeout. Their sum is less than the scheduler needs to replace a leader.
const (
	checkInterval = time.Second
	checkTimeout  = time.Second
)

// leader is the route that calls take.
type leader struct {
	*member
	ctx context.Context // ends when calls take another route, and with Close
	end context.CancelFunc
}

// tracker knows which member leads. One goroutine checks the leader, and searches for it when a
// check or a call has failed.
type tracker struct {
	c     *Client
	start sync.Once

	inUse atomic.Bool // calls have a route, and no search runs

	mu        sync.Mutex
	current   *leader            // nil until a search has succeeded
	listed    list               // by the leader
	suspected bool               // calls wait for the search
	stopCheck context.CancelFunc // starts the search
	failure   error              // why the search has not succeeded yet; may be nil
	news      chan struct{}      // closed and replaced when waiting calls have a result
}

func newTracker(c *Client) *tracker {
	return &tracker{c: c, suspected: true, news: make(chan struct{})}
}

// leader returns the leader. During a search it waits for the search's next result.
func (t *tracker) leader(ctx context.Context) (*leader, error) {
	t.start.Do(func() { t.c.task(t.run) })
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.suspected {
		news := t.news
		t.mu.Unlock()
		select {
		case <-news:
		case <-ctx.Done():
		case <-t.c.ctx.Done():
		}
		t.mu.Lock()
	}
	if t.suspected {
		return nil, cmp.Or(t.failure, ctx.Err(), t.c.ctx.Err(), errLeaderLost)
	}
	return t.current, nil
}

// suspect makes calls wait until a member has proved to lead. It may be l again.
func (t *tracker) suspect(l *leader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == l {
		t.suspected = true
		t.stopCheck()
	}
}

func (t *tracker) run() {
	found, ok := t.search()
	for ok {
		if found, ok = t.use(found); !ok {
			found, ok = t.search()
		}
	}
}

// use directs calls to a route until it fails. If the route leads through a follower, use also ends
// when the direct one works again, and returns that.
func (t *tracker) use(found answer) (direct answer, ok bool) {
	ctx, stop := context.WithCancel(t.c.ctx)
	defer stop()
	t.inUse.Store(true)
	defer t.inUse.Store(false)
	t.follow(found, stop)

	if !found.from.forwarded() {
		t.check(ctx, found)
		return answer{}, false
	}

	routes := t.c.members.directRoutes(found.list)
	var checking sync.WaitGroup
	checking.Go(func() {
		t.check(ctx, found, routes...)
		stop()
	})
	direct, ok = t.awaitDirect(ctx, routes)
	stop()
	checking.Wait()
	return direct, ok
}

// follow directs calls to a route, and ends those that wait on another one.
func (t *tracker) follow(found answer, stopCheck context.CancelFunc) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := found.from
	if was := t.current; was == nil || was.member != x {
		if was != nil {
			was.end()
		}
		t.logRoute(was, x.route)
		t.current = &leader{member: x}
		t.current.ctx, t.current.end = context.WithCancel(t.c.ctx)
	}
	t.suspected, t.stopCheck, t.failure = false, stopCheck, nil
	t.listed = found.list
	t.announce()
}

func (t *tracker) logRoute(was *leader, now route) {
	switch log := t.c.o.Logger; {
	case now.forwarded():
		log.Warn("the leading scheduler is unreachable, calling it through another one", "leader", now.to, "through", now.addr)
	case was == nil:
	case was.to == now.addr:
		log.Info("the leading scheduler is reachable again", "leader", now.addr)
	default:
		log.Info("scheduler has another leader", "leader", now.addr)
	}
}

// membersToCheck returns the addresses of the members, by id. It returns none for a single member,
// because a broken link to it could not be reported.
func (t *tracker) membersToCheck() map[uint64]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.listed.byID) < 2 {
		return nil
	}
	return t.listed.byID // a list is never modified
}

// follows reports whether calls took the route x last.
func (t *tracker) follows(x route) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current != nil && t.current.route == x
}

// fail records why there is no leader. Calls keep waiting unless every member has been heard.
func (t *tracker) fail(why error, allHeard bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failure = why; allHeard {
		t.announce()
	}
}

// announce wakes the waiting calls. REQUIRES: t.mu.
func (t *tracker) announce() {
	close(t.news)
	t.news = make(chan struct{})
}

// check returns when the leader is silent or names another one, or when ctx ends. It closes the
// connections that the route does not use, except for those to keep.
func (t *tracker) check(ctx context.Context, found answer, keep ...route) {
	env, members := t.c.o.Env, t.c.members
	keep = append([]route{found.from.route}, keep...)
	for pause := jitter(env, checkInterval); env.Sleep(ctx, pause) == nil; pause = checkInterval {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		l, err := members.ask(limited, found.from)
		cancel()
		if err != nil || l.leader != found.leader {
			return
		}

		members.settle(l, keep)
		t.mu.Lock()
		t.listed = l
		t.mu.Unlock()
	}
}
