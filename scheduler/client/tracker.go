package client

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// A check of the leader begins within checkInterval of the last one, and takes at most
// checkTimeout. Their sum is less than the scheduler needs to replace a leader.
const (
	checkInterval = time.Second
	checkTimeout  = time.Second
)

// leader is the member that calls go to.
type leader struct {
	*member
	ctx context.Context // ends when another member has proved to lead, and with Close
	end context.CancelFunc
}

// tracker knows which member leads. One goroutine checks the leader, and searches for it when a
// check or a call has failed.
type tracker struct {
	c     *Client
	start sync.Once

	mu        sync.Mutex
	current   *leader            // nil until a search has succeeded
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
	for {
		found, ok := t.search()
		if !ok {
			return
		}
		ctx, stop := context.WithCancel(t.c.ctx)
		t.follow(found.from, stop)
		t.check(ctx, found)
		stop()
	}
}

// follow directs calls to x, and ends those that wait for another member.
func (t *tracker) follow(x *member, stopCheck context.CancelFunc) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if was := t.current; was == nil || was.member != x {
		if was != nil {
			was.end()
			t.c.o.Logger.Info("scheduler has another leader", "leader", x.addr)
		}
		t.current = &leader{member: x}
		t.current.ctx, t.current.end = context.WithCancel(t.c.ctx)
	}
	t.suspected, t.stopCheck, t.failure = false, stopCheck, nil
	t.announce()
}

// follows reports whether calls went to x last.
func (t *tracker) follows(x *member) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current != nil && t.current.member == x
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

// check returns when the leader is silent or names another one, or when ctx ends.
func (t *tracker) check(ctx context.Context, found answer) {
	env, members := t.c.o.Env, t.c.members
	for env.Sleep(ctx, jitter(env, checkInterval)) == nil {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		l, err := members.ask(limited, found.from)
		cancel()
		if err != nil || l.leader != found.leader {
			return
		}
		members.settle(found.from, l)
	}
}
