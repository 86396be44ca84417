package client

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/security"
)

// tryTimeout limits one attempt.
const tryTimeout = 3 * time.Second

// Options configures a Client. The zero value selects the defaults.
type Options struct {
	Logger      *slog.Logger
	TLS         *security.TLS
	DialOptions []grpc.DialOption
	Env         env.Env

	// ClusterID is the expected cluster; the client rejects a scheduler of another one.
	// Zero accepts the cluster of the first scheduler that responds.
	ClusterID uint64

	// Timeout limits a call whose context has no deadline; 0 means 30s.
	Timeout time.Duration

	// FailFast fails a call when the TLS handshake fails. Otherwise the call retries,
	// because the certificates may be replaced.
	FailFast bool
}

// Client talks to the scheduler of one cluster. It is safe for concurrent use.
type Client struct {
	o       Options
	members *members
	tracker *tracker
	tso     *timestamps
	clock   clustertime.Clock

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// New connects to the scheduler at endpoints ("host:port" or URLs). It retries until it
// finds the leader, ctx is done or Options.Timeout applies.
func New(ctx context.Context, endpoints []string, o Options) (*Client, error) {
	c, err := Open(endpoints, o)
	if err != nil {
		return nil, err
	}
	if err := c.retry(ctx, func(ctx context.Context) error {
		_, err := c.tracker.leader(ctx)
		return err
	}); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Open is like New, but does not contact the scheduler until the first call.
func Open(endpoints []string, o Options) (*Client, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second
	}
	m, err := newMembers(endpoints, o)
	if err != nil {
		return nil, err
	}
	c := &Client{o: o, members: m}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.tracker, c.tso = newTracker(c), newTimestamps(c)
	return c, nil
}

// ClusterID returns the cluster's id, or 0 if none was given and no scheduler has responded yet.
func (c *Client) ClusterID() uint64 { return c.members.cluster() }

// InContact reports whether the client reaches the leader, directly or through a follower. It sends
// nothing, and is false within about two seconds after the leader has stopped responding.
func (c *Client) InContact() bool { return c.tracker.inUse.Load() }

// LeaderAddr returns the leader's host:port, which also serves its HTTP API. If the client cannot
// reach the leader, it returns the address of a follower that passes requests on.
func (c *Client) LeaderAddr(ctx context.Context) (addr string, err error) {
	err = c.retry(ctx, func(ctx context.Context) error {
		m, err := c.tracker.leader(ctx)
		if err == nil {
			addr = m.addr
		}
		return err
	})
	return addr, err
}

// FindLeader is like LeaderAddr, but calls the leader first, and so notices a change of leadership.
func (c *Client) FindLeader(ctx context.Context) (addr string, err error) {
	if _, err := c.IsBootstrapped(ctx); err != nil {
		return "", err
	}
	return c.LeaderAddr(ctx)
}

// Close cancels all calls and closes the connections.
func (c *Client) Close() {
	c.cancel()
	c.tasks.Wait()
	c.members.close()
}

func (c *Client) header() *pdpb.RequestHeader { return c.members.header() }

// task runs f until Close; f must end with c.ctx.
func (c *Client) task(f func()) {
	c.tasks.Add(1)
	c.o.Env.Go(func() {
		defer c.tasks.Done()
		f()
	})
}

// call runs f against the leader. After a temporary error it finds the leader again and retries.
func (c *Client) call(ctx context.Context, f func(ctx context.Context, pd pdpb.PDClient) error) error {
	return c.callMember(ctx, func(ctx context.Context, m *member) error { return f(ctx, m.pd) })
}

// callMember is like call, for RPCs outside PD's service.
func (c *Client) callMember(ctx context.Context, f func(context.Context, *member) error) error {
	return c.retry(ctx, func(try context.Context) error {
		l, err := c.tracker.leader(try)
		if err != nil {
			return err
		}
		try, cancel := context.WithCancel(try)
		defer cancel()
		defer context.AfterFunc(l.ctx, cancel)()
		err = f(try, l.member)
		if _, again := callError(err); again && ctx.Err() == nil {
			c.tracker.suspect(l)
		}
		return err
	})
}

// retry calls try until it succeeds, fails permanently or runs out of time.
func (c *Client) retry(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := c.limit(ctx)
	defer cancel()
	pauses := backOff{env: c.o.Env}
	for {
		limited, cancel := context.WithTimeout(ctx, tryTimeout)
		err := try(limited)
		cancel()
		typed, again := callError(err)
		if !again {
			return typed
		}
		if c.o.FailFast && isHandshake(err) {
			return &Unavailable{Endpoints: c.members.endpoints(), Cause: err}
		}
		if end := pauses.sleep(ctx); end != nil {
			return &Unavailable{Endpoints: c.members.endpoints(), Cause: err, End: end}
		}
	}
}

// limit returns a child of ctx that has a deadline and is canceled by Close.
func (c *Client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	var cancel context.CancelFunc
	if _, ok := ctx.Deadline(); ok {
		ctx, cancel = context.WithCancel(ctx)
	} else {
		ctx, cancel = context.WithTimeout(ctx, c.o.Timeout)
	}
	stop := context.AfterFunc(c.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
