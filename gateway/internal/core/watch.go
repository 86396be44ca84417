package core

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Watch sends the events of a range until ctx ends, send fails, the gateway stops, or the sites switch.
func (c *Call) Watch(ctx context.Context, req *gatewaypb.WatchRequest, send func(*gatewaypb.WatchResponse) error) error {
	w, err := watchOf(req)
	if err != nil {
		return err
	}
	s, limit := c.service, c.service.watches
	if w.Transactions {
		limit = s.orderedWatches
	}

	// Only the cause of this context is the watch's error. That of ctx is the transport's.
	placed, lose := context.WithCancelCause(context.Background())
	defer lose(nil)
	if err := c.holdPlace(&c.parked, limit, lose); err != nil {
		return err
	}
	defer c.parked.Release()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.watching, cancel)()
	defer context.AfterFunc(placed, cancel)()

	err = c.follow(ctx, req, w, send, lose)
	if errors.Is(err, errNowRaw) { // a raw watch begins with the contents, so it misses no key
		err = c.follow(ctx, req, w, send, lose)
	}
	if s.watching.Err() != nil {
		return errStopping
	}
	err = c.afterRefusal(ctx, err)
	return cmp.Or(context.Cause(placed), err)
}

func watchOf(req *gatewaypb.WatchRequest) (w client.Watch, err error) {
	keys, err := rangeOf(req.Prefix, req.Start, req.End)
	if err != nil {
		return w, err
	}
	if keys.empty() {
		return w, Invalid("no key can lie in the range: check prefix, start and end")
	}
	w = client.Watch{From: keys.start, To: keys.end, Contents: req.Contents, Transactions: req.Transactions}
	if req.Since != "" {
		if w.After, err = client.ParsePosition(req.Since); err == nil && w.After.Time == 0 {
			err = Invalid("the time of the position is 0: leave out since, and ask for contents")
		}
	}
	return w, err
}

// errNowRaw ends the watch of a new cluster whose first write is a raw one.
var errNowRaw = errors.New("the cluster has become raw")

// follow runs one watch of the stores. It calls end when the site may no longer serve the watch.
func (c *Call) follow(ctx context.Context, req scope, w client.Watch, send func(*gatewaypb.WatchResponse) error,
	end func(cause error)) error {
	opening, cancel := context.WithTimeout(ctx, c.service.timeout)
	t, err := c.open(opening, req)
	cancel()
	if err != nil {
		return err
	}
	defer c.service.clients.release(t.pooled)
	if first := c.site.Load(); first != nil {
		go c.endAtSwitch(ctx, first, end)
	}

	if w.After.Time != 0 || w.Transactions {
		if err := t.needTransactions(); err != nil {
			return err
		}
	}
	w.Raw = !t.txn
	for e, err := range t.kv.Watch(ctx, w) {
		if t.undecided && (err != nil || e.Kind == client.EventResolved) { // no mark may pass a first raw write
			switch is, unknown := c.service.cluster.kind(ctx); {
			case is == kind.Raw:
				return errNowRaw
			case unknown != nil && err == nil:
				continue
			}
		}
		if err != nil {
			return err
		}
		if err := c.checkExpiry(); err != nil {
			return err
		}
		if err := c.response.awaitBytes(ctx, int64(len(e.Value))); err != nil {
			return err
		}
		c.AwaitClient()
		if err := send(responseOf(e, w.Raw)); err != nil {
			return err
		}
		c.response.Release()
	}
	return nil
}

var events = map[client.EventKind]gatewaypb.WatchResponse_Event{
	client.EventPut:      gatewaypb.WatchResponse_PUT,
	client.EventDelete:   gatewaypb.WatchResponse_DELETE,
	client.EventReset:    gatewaypb.WatchResponse_RESET,
	client.EventCommit:   gatewaypb.WatchResponse_COMMIT,
	client.EventResolved: gatewaypb.WatchResponse_RESOLVED,
}

func responseOf(e client.Event, raw bool) *gatewaypb.WatchResponse {
	resp := &gatewaypb.WatchResponse{
		Event: events[e.Kind], Key: e.Key, Value: e.Value, Contents: e.Contents, CommitTs: uint64(e.Commit), Start: e.From, End: e.To,
	}
	if !e.Expires.IsZero() {
		resp.ExpiresUnix = e.Expires.Add(time.Second - 1).Unix()
		_, resp.Deadline = describeDeadline(e.Expires)
	}
	if e.Kind == client.EventResolved && !raw {
		resp.Position = e.Position.String()
	}
	return resp
}
