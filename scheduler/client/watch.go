package client

import (
	"context"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/proto/topologypb"
)

// ErrNoWatch means that the scheduler's leader is PD, or of a release without the watch of the
// topology. A later leader may have it.
var ErrNoWatch = errors.New("scheduler: the leader does not offer a watch of the topology")

// WatchTopology passes the responses of a watch to handle, one at a time and in the caller's
// goroutine. When the stream breaks, it finds the leader again and continues after the last
// response. It does not change req, and ignores its cluster id.
//
// It returns the context's error when ctx ends or the client is closed, ErrNoWatch, a
// *ClusterMismatch, or a *Refused, for example if the scheduler has too many watchers.
func (c *Client) WatchTopology(ctx context.Context, req *topologypb.WatchRequest, handle func(*topologypb.WatchResponse)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	req = proto.CloneOf(req)
	pauses := backOff{env: c.o.Env}
	for {
		err := c.watchLeader(ctx, req, func(resp *topologypb.WatchResponse) {
			req.After, pauses.slept = resp.Revision, 0
			handle(resp)
		})
		typed, again := callError(err)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case status.Code(err) == codes.Unimplemented:
			return ErrNoWatch
		case !again:
			return typed
		}
		if err := pauses.sleep(ctx); err != nil {
			return err
		}
	}
}

// watchAgainAfter is the pause after a leader has rejected a watch.
const watchAgainAfter = time.Minute

// FollowTopology is WatchTopology for a caller that can do without a watch. If the leader offers none
// or rejects it, FollowTopology asks again every minute, because an upgrade changes the leader. It
// returns when ctx ends or the client is closed.
func (c *Client) FollowTopology(ctx context.Context, req *topologypb.WatchRequest, handle func(*topologypb.WatchResponse)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	for ctx.Err() == nil && c.ctx.Err() == nil {
		err := c.WatchTopology(ctx, req, handle)
		c.o.Logger.Debug("the watch of the topology has ended", "err", err)
		_ = c.o.Env.Sleep(ctx, watchAgainAfter) // the loop checks the context
	}
}

// watchLeader runs one stream until it ends.
func (c *Client) watchLeader(ctx context.Context, req *topologypb.WatchRequest, handle func(*topologypb.WatchResponse)) error {
	l, err := c.tracker.leader(ctx)
	if err != nil {
		return err
	}
	limited, end := context.WithCancel(ctx)
	defer end()
	defer context.AfterFunc(l.ctx, end)()
	req.ClusterId = c.ClusterID()
	stream, err := topologypb.NewTopologyClient(l.conn).Watch(limited, req)
	for err == nil {
		var resp *topologypb.WatchResponse
		if resp, err = stream.Recv(); err == nil {
			handle(resp)
		}
	}
	if _, again := callError(err); again && ctx.Err() == nil {
		c.tracker.suspect(l)
	}
	return err
}
