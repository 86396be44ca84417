package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
)

// lastWrite is how long a watcher that does not read can keep a handler after the term has ended.
const lastWrite = time.Second

// pollTopology responds with the next changes, or with a whole snapshot.
func (h *handler) pollTopology(w http.ResponseWriter, r *http.Request) {
	text := r.URL.Query().Get("wait")
	wait, err := time.ParseDuration(cmp.Or(text, admin.DefaultTopologyWait.String()))
	if err != nil || wait < 0 || wait > admin.MaxTopologyWait {
		fail(w, badRequest("wait %.40q is not a duration such as 30s, of at most %v", text, admin.MaxTopologyWait))
		return
	}
	h.withWatcher(w, r, r.URL.Query().Get("after"), func(watcher *topology.Watcher) {
		m, err := watcher.Next(r.Context(), wait)
		if err != nil {
			fail(w, err)
			return
		}
		w.Header().Set("Content-Type", jsonType)
		if err := writePages(r.Context(), w, watcher, m); err != nil {
			panic(http.ErrAbortHandler) // closes the connection, so that the body does not look complete
		}
	})
}

// writePages writes a message as one object, together with the other pages if it begins a snapshot.
func writePages(ctx context.Context, w http.ResponseWriter, watcher *topology.Watcher, m *topology.Message) (err error) {
	var text []byte
	for first := true; ; first = false {
		last := m.Revision != 0
		if text, err = m.AppendJSON(text[:0], first, last); err != nil {
			return err
		}
		if last {
			text = append(text, '\n')
		}
		if _, err := w.Write(text); err != nil || last {
			return err
		}
		if m, err = watcher.Next(ctx, 0); err != nil {
			return err
		}
		if m.Snapshot {
			return errors.New("the snapshot was withdrawn")
		}
	}
}

// streamTopology sends each message as a server-sent event, until the term ends. A browser that
// reconnects names the last event that it has received, and keeps its URL.
func (h *handler) streamTopology(w http.ResponseWriter, r *http.Request) {
	h.withWatcher(w, r, cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("after")), func(watcher *topology.Watcher) {
		began := false
		err := watcher.Follow(r.Context(), func(m *topology.Message) error {
			text, err := m.AppendJSON(fmt.Appendf(nil, "id: %d\ndata: ", m.Revision), true, true)
			if err != nil {
				return err
			}
			if !began {
				began = true
				w.Header().Set("Content-Type", "text/event-stream")
			}
			if _, err := w.Write(append(text, "\n\n"...)); err != nil {
				return err
			}
			return http.NewResponseController(w).Flush()
		})
		if !began {
			fail(w, err)
		}
	})
}

// withWatcher calls serve with a watcher for a request, or rejects the request.
func (h *handler) withWatcher(w http.ResponseWriter, r *http.Request, after string, serve func(*topology.Watcher)) {
	req, err := watchRequest(r, after)
	if err != nil {
		fail(w, err)
		return
	}
	feed, atLeast, err := h.demandedFeed(r)
	if err != nil {
		fail(w, err)
		return
	}
	watcher, err := feed.Watch(req, atLeast, func() *keyspace.Mask { return h.mask(r) })
	if err != nil {
		fail(w, err)
		return
	}
	defer watcher.Close()
	w.Header().Del(admin.RevisionHeader) // the body has the revision
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodHead {
		return
	}
	// A write blocks while the watcher does not read, and would keep the term's model in memory.
	interrupted := make(chan struct{})
	stop := feed.AfterEnd(func() {
		defer close(interrupted)
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(lastWrite)) // or the caller has gone
	})
	defer func() {
		if !stop() {
			<-interrupted // the connection may serve another request next
		}
	}()
	serve(watcher)
}

func watchRequest(r *http.Request, after string) (req *topologypb.WatchRequest, err error) {
	query := r.URL.Query()
	req = new(topologypb.WatchRequest)
	if req.After, err = parseRevision("after", after); err != nil {
		return nil, err
	}
	skip := query.Get("skip_region_snapshot")
	if req.SkipRegionSnapshot, err = strconv.ParseBool(cmp.Or(skip, "false")); err != nil {
		return nil, badRequest("skip_region_snapshot %.40q is not true or false", skip)
	}
	for _, name := range query["kind"] {
		kind, err := topology.ParseKind(name)
		if err != nil {
			return nil, err
		}
		req.Kinds = append(req.Kinds, kind)
	}
	return req, nil
}
