package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// SchedulerRequest adds a scheduler, or a store to evict-leader-scheduler or grant-leader-scheduler.
type SchedulerRequest struct {
	Name  string `json:"name"`
	Store uint64 `json:"store_id,omitempty"`
}

// PauseRequest pauses a scheduler. A delay of 0 resumes it.
type PauseRequest struct {
	Seconds *int64 `json:"delay"`
}

// Forever is the shortest pause that lasts until the scheduler is resumed.
const Forever = 100 * 365 * 24 * time.Hour

// Scheduler is the state of a scheduler, in the form of PD's diagnosis.
type Scheduler struct {
	Name      string    `json:"name"`
	Status    string    `json:"status"`    // disabled, paused, pending (a setting holds it back), scheduling or normal
	Summary   string    `json:"summary"`   // the verdicts of its last turn
	Timestamp int64     `json:"timestamp"` // of that turn, in Unix seconds
	Stores    []uint64  `json:"stores,omitempty"`
	Running   int       `json:"running"` // operators
	ResumeAt  time.Time `json:"resume_at,omitzero"`
}

// Schedulers returns all schedulers, including the disabled ones.
func (c *Client) Schedulers(ctx context.Context) (list []Scheduler, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"schedulers/diagnostic", nil, &list)
	return list, raw, err
}

// AddScheduler adds a scheduler. store is 0 unless the scheduler works for stores.
func (c *Client) AddScheduler(ctx context.Context, name string, store uint64) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodPost, prefix+"schedulers", SchedulerRequest{name, store}, nil)
}

// RemoveScheduler removes a store from a scheduler or, if store is 0, the whole scheduler.
func (c *Client) RemoveScheduler(ctx context.Context, name string, store uint64) (json.RawMessage, error) {
	route := "schedulers/" + url.PathEscape(name)
	if store != 0 {
		route = fmt.Sprintf("scheduler-config/%s/delete/%d", url.PathEscape(name), store)
	}
	return c.Do(ctx, http.MethodDelete, prefix+route, nil, nil)
}

// PauseScheduler pauses a scheduler, or each one if the name is "all". A duration of 0 resumes it.
func (c *Client) PauseScheduler(ctx context.Context, name string, d time.Duration) (json.RawMessage, error) {
	seconds := int64((min(d, Forever) + time.Second - 1) / time.Second)
	return c.Do(ctx, http.MethodPost, prefix+"schedulers/"+url.PathEscape(name), PauseRequest{&seconds}, nil)
}
