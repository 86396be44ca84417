package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Event is an entry of the audit log. It holds no keys or values of users.
type Event struct {
	ID   uint64    `json:"id"`   // counts from 1 without gaps, across all leaders
	Time time.Time `json:"time"` // by the clock of the leader
	Kind string    `json:"kind"` // one of EventKinds
	Text string    `json:"text"` // for people; a later release may word it differently

	// Store is the store that the event is about. Action says what happened to it: registered,
	// restarted, changed, labeled, removing, kept, removed, forgotten, disconnected, down, back or
	// flapping.
	Store  uint64 `json:"store,omitempty"`
	Action string `json:"action,omitempty"`

	Caller
}

// Caller is the origin of an event.
type Caller struct {
	Cause       string `json:"cause"`                 // request, store or scheduler
	Request     string `json:"request,omitempty"`     // such as "DELETE /pd/api/v1/store/4"
	Certificate string `json:"certificate,omitempty"` // its common name; empty without TLS
	User        string `json:"user,omitempty"`        // its organizational unit, in which flotilla cert names the holder
	Address     string `json:"address,omitempty"`     // the host from which the request came
	Via         string `json:"via,omitempty"`         // the member that forwarded the request
}

// EventKinds returns the kinds of events that this release knows.
func EventKinds() []string {
	return []string{"store", "setting", "plan", "recovery", "member", "operator", "gc", "transaction", "keyspace", "access", "cluster", "request"}
}

// The limits of an EventQuery.
const (
	MaxEventLimit = 1000
	MaxEventWait  = 30 * time.Second
)

// EventQuery selects a page of events. The zero value selects the newest 100.
type EventQuery struct {
	// After, if not nil, selects the oldest events with a larger id. Otherwise the page has the
	// newest events.
	After  *uint64
	Before uint64 // if not 0, only events with a smaller id
	Limit  int    // 0 means 100

	// Wait is how long the scheduler waits for an event if the page would be empty. It needs After.
	Wait time.Duration

	Kinds       []string // any of these
	Store       uint64
	Certificate string
	Since       time.Time

	// Text must occur in the text, the request or the caller, in any case.
	Text string
}

// Events is a page of the audit log.
type Events struct {
	Events []Event `json:"events"` // oldest first

	// More means that the limit cut the page short: there are newer events if the query has After,
	// and otherwise older ones.
	More bool `json:"more"`

	// Next is the After of the query that continues this one. If it is smaller than the After of this
	// query, the log has begun again, because the scheduler was lost.
	Next uint64 `json:"next"`

	// Oldest is the id of the oldest event that the log still has, or 1 if it never had one.
	Oldest uint64 `json:"oldest"`
}

// Events returns a page of the audit log.
func (c *Client) Events(ctx context.Context, q EventQuery) (*Events, json.RawMessage, error) {
	values := url.Values{"kind": q.Kinds}
	set := func(given bool, name, value string) {
		if given {
			values.Set(name, value)
		}
	}
	if q.After != nil {
		values.Set("after", strconv.FormatUint(*q.After, 10))
	}
	set(q.Before != 0, "before", strconv.FormatUint(q.Before, 10))
	set(q.Limit != 0, "limit", strconv.Itoa(q.Limit))
	set(q.Wait != 0, "wait", q.Wait.String())
	set(q.Store != 0, "store", strconv.FormatUint(q.Store, 10))
	set(q.Certificate != "", "certificate", q.Certificate)
	set(q.Text != "", "text", q.Text)
	set(!q.Since.IsZero(), "since", q.Since.Format(time.RFC3339Nano))
	return call[Events](ctx, c, http.MethodGet, "flotilla/events?"+values.Encode(), nil)
}
