package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/rpc/eventsource"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

func parseWatch(r *http.Request) (*gatewaypb.WatchRequest, error) {
	var req gatewaypb.WatchRequest
	var key []byte
	parameters := scope(&req.Keyspace, &req.Txn, bind("prefix", &req.Prefix), bind("start", &req.Start), bind("end", &req.End),
		bind("since", &req.Since), bind("contents", &req.Contents), bind("transactions", &req.Transactions),
		bind("key", &key))
	if err := parseQuery(r.URL.RawQuery, parameters); err != nil {
		return nil, err
	}

	switch {
	case key == nil:
	case len(key) == 0:
		return nil, core.Invalid("the key is empty: give one, or leave out the parameter to watch all keys")
	case len(key) > core.MaxKey:
		return nil, core.TooLarge("a key of %d bytes exceeds the limit of %d", len(key), core.MaxKey)
	case parameters.count("prefix", "start", "end") > 0:
		return nil, core.Invalid("key selects one key: leave out prefix, start and end")
	default:
		req.Start, req.End = client.KeyRange(key)
	}

	switch ids := r.Header.Values("Last-Event-ID"); {
	case len(ids) > 1:
		return nil, core.Invalid("Last-Event-ID is given twice")
	case len(ids) == 1 && ids[0] != "": // a client that reconnects repeats its first URL
		req.Since, req.Contents = ids[0], false
	}
	return &req, nil
}

// watch serves a watch. An EventSource gets a temporary failure as an event, because it would not
// reconnect after the failure's status.
func (x *exchange) watch() error {
	err := x.sendEvents()
	if err != nil && eventsource.Accepts(x.r) && isTemporary(err) {
		x.beginStream()
	}
	return err
}

// isTemporary reports whether the same watch may succeed later. ErrCannotWatch lasts until the end
// of a rolling upgrade.
func isTemporary(err error) bool {
	return describe(err).HTTP >= http.StatusInternalServerError || errors.Is(err, client.ErrCannotWatch)
}

// sendEvents sends server-sent events. The status waits for the first event or comment, so that a
// watch that cannot begin fails like any other request.
func (x *exchange) sendEvents() error {
	req, err := parseWatch(x.r)
	if err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}
	var (
		writing  sync.Mutex
		comments sync.WaitGroup
	)
	defer comments.Wait()
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	comments.Go(func() { x.keepAlive(ctx, &writing) })
	return x.call.Watch(ctx, req, func(event *gatewaypb.WatchResponse) error {
		writing.Lock()
		defer writing.Unlock()
		x.beginStream()
		name, id := strings.ToLower(event.Event.String()), ""
		if event.Event == gatewaypb.WatchResponse_RESOLVED {
			id = event.Position
		}
		if x.writeEvent(name, id, func(e *encoder) { e.event(event) }) != nil {
			return context.Canceled // the client has gone, or does not read
		}
		return nil
	})
}

func (x *exchange) beginStream() {
	if !x.streaming {
		x.streaming = true
		x.w.Header().Set("X-Accel-Buffering", "no") // or nginx would hold the events back
		x.writeHeader(http.StatusOK, "text/event-stream; charset=utf-8")
		if eventsource.Accepts(x.r) {
			_, _ = io.WriteString(x, eventsource.Preamble(x.r)) // or the next write fails too
		}
	}
}

// keepAlive sends comments, so that proxies keep a quiet watch open.
func (x *exchange) keepAlive(ctx context.Context, writing *sync.Mutex) {
	ticker := time.NewTicker(x.KeepAlive)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			writing.Lock()
			x.beginStream()
			_ = x.flush(": keep-alive\n\n") // net/http cancels the request after a failed write
			writing.Unlock()
		}
	}
}

// writeEvent sends an event. Its data repeats the name, for clients that read only those lines.
func (x *exchange) writeEvent(name, id string, members func(*encoder)) error {
	head := "event: " + name
	if id != "" {
		head += "\nid: " + id
	}
	if _, err := io.WriteString(x, head+"\ndata: "); err != nil {
		return err
	}
	err := encode(x, func(e *encoder) {
		e.text("event", name)
		members(e)
	})
	if err != nil {
		return err
	}
	return x.flush("\n")
}

// flush sends what is buffered, followed by text.
func (x *exchange) flush(text string) error {
	if _, err := io.WriteString(x, text); err != nil {
		return err
	}
	defer x.setWriteDeadline(time.Time{}) // in HTTP/2 it would end a quiet stream
	return http.NewResponseController(x.w).Flush()
}

func (e *encoder) event(event *gatewaypb.WatchResponse) {
	switch event.Event {
	case gatewaypb.WatchResponse_PUT:
		e.data("key", event.Key)
		e.data("value", event.Value)
	case gatewaypb.WatchResponse_DELETE:
		e.data("key", event.Key)
	case gatewaypb.WatchResponse_RESET:
		e.data("start", event.Start)
		e.data("end", event.End)
	}
	if event.Contents {
		e.flag("contents", true)
	}
	e.commit(event.CommitTs)
	if event.ExpiresUnix != 0 {
		e.text("expires_unix", strconv.FormatInt(event.ExpiresUnix, 10))
	}
	e.text("deadline", event.Deadline)
	e.text("position", event.Position)
}
