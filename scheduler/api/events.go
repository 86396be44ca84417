package api

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
)

// listEvents responds with a page of the audit log.
func (h *handler) listEvents(w http.ResponseWriter, r *http.Request) {
	answer(w, func(values url.Values) (any, error) {
		q, err := parseEventQuery(values)
		if err != nil {
			return nil, err
		}
		if h.Events == nil {
			return nil, errNotLeading
		}
		return h.Events(r.Context(), q)
	}, r.URL.Query())
}

// recordUndo stores an event for a command that works on the stores alone. The prefix is a key, so
// the request does not name it.
func recordUndo(w http.ResponseWriter, r *http.Request) {
	var req struct {
		Keyspace string    `json:"keyspace"`
		Prefix   bool      `json:"prefix"`
		At       time.Time `json:"at"`
	}
	if err := readBody(r, "an object with a keyspace and a time", &req); err != nil {
		fail(w, err)
		return
	}

	keys := fmt.Sprintf("keyspace %.80q", req.Keyspace)
	if req.Keyspace == "" {
		keys = "a prefix"
	} else if req.Prefix {
		keys = "a prefix in " + keys
	}
	events.Record(r.Context(), "keyspace", "an undo puts %s back to %s", keys, req.At.UTC().Format(time.RFC3339Nano))
	reply(w, http.StatusOK, "The undo is recorded.")
}

func parseEventQuery(values url.Values) (q admin.EventQuery, err error) {
	number := func(name string, least, most uint64, what string) uint64 {
		n, bad := strconv.ParseUint(values.Get(name), 10, 64)
		if values.Has(name) && (bad != nil || n < least || n > most) {
			err = badRequest("%s %q is not %s", name, values.Get(name), what)
		}
		return n
	}
	const anyID = 1<<64 - 1
	if values.Has("after") {
		q.After = new(number("after", 0, anyID, "the id of an event, or 0"))
	}
	q.Before, q.Store = number("before", 1, anyID, "the id of an event"), number("store", 1, anyID, "the id of a store")
	q.Limit = int(number("limit", 1, admin.MaxEventLimit, fmt.Sprintf("a number from 1 to %d", admin.MaxEventLimit)))
	if err != nil {
		return q, err
	}
	q.Kinds, q.Certificate, q.Text = values["kind"], values.Get("certificate"), values.Get("text")
	for _, kind := range q.Kinds {
		if !slices.Contains(admin.EventKinds(), kind) {
			return q, badRequest("kind %q is not one of %s", kind, strings.Join(admin.EventKinds(), ", "))
		}
	}
	if values.Has("since") {
		if q.Since, err = time.Parse(time.RFC3339, values.Get("since")); err != nil {
			return q, badRequest("since %q is not a time such as 2026-01-31T09:30:00Z", values.Get("since"))
		}
	}
	if values.Has("wait") {
		if q.Wait, err = time.ParseDuration(values.Get("wait")); err != nil || q.Wait < 0 || q.Wait > admin.MaxEventWait {
			return q, badRequest("wait %q is not a duration of at most %v", values.Get("wait"), admin.MaxEventWait)
		}
		if q.After == nil || q.Before != 0 {
			return q, badRequest("wait needs after, and excludes before")
		}
	}
	return q, nil
}
