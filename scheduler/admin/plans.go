package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The kinds of a PlanChange.
const (
	PlanJoin     = "join"     // admits the staged Store
	PlanDrain    = "drain"    // moves the replicas off Store, and removes it
	PlanReplace  = "replace"  // drains Store into the staged NewStore
	PlanRelabel  = "relabel"  // sets Labels of Store; an empty value deletes one
	PlanReplicas = "replicas" // sets replication.max-replicas to Replicas
)

// PlanChange is one change of a plan.
type PlanChange struct {
	Kind     string            `json:"kind"`
	Store    uint64            `json:"store,omitempty"`
	NewStore uint64            `json:"new_store,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	Replicas int               `json:"replicas,omitempty"`
}

// String describes the change, as in "replace store 1 by store 4".
func (c PlanChange) String() string {
	switch c.Kind {
	case PlanReplace:
		return fmt.Sprintf("replace store %d by store %d", c.Store, c.NewStore)
	case PlanRelabel:
		var labels []string
		for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
			labels = append(labels, key+"="+c.Labels[key])
		}
		return fmt.Sprintf("relabel store %d with %s", c.Store, strings.Join(labels, ","))
	case PlanReplicas:
		return fmt.Sprintf("change the number of replicas to %d", c.Replicas)
	}
	return fmt.Sprintf("%s store %d", c.Kind, c.Store)
}

// Plans holds the staged changes and the plan that was committed last.
type Plans struct {
	Staged    []PlanChange   `json:"staged"`
	Committed *CommittedPlan `json:"committed,omitempty"`
}

// The states of a CommittedPlan.
const (
	PlanRunning  = "running"
	PlanPaused   = "paused"  // by an administrator
	PlanStopped  = "stopped" // by the scheduler; it continues when the cause is gone
	PlanDone     = "done"
	PlanCanceled = "canceled"
)

// CommittedPlan is a plan with its progress.
type CommittedPlan struct {
	Number      uint64       `json:"number"` // counts the plans of the cluster
	Fingerprint string       `json:"fingerprint"`
	Changes     []PlanChange `json:"changes"`
	Tolerance   []Tolerance  `json:"tolerance"` // as stated when it was committed

	State    string `json:"state"`
	WaitsFor string `json:"waits_for,omitempty"` // why it is stopped, or nothing moves at present
	Adapted  string `json:"adapted,omitempty"`   // why its moves were last computed again

	Began time.Time `json:"began"`
	Ended time.Time `json:"ended,omitzero"`

	Planned PlanWork `json:"planned"` // when it was committed
	Moved   PlanWork `json:"moved"`   // may lack the last second before a change of the scheduler's leader
	Left    PlanWork `json:"left"`
}

// Over reports whether the plan is done or canceled.
func (p *CommittedPlan) Over() bool { return p.State == PlanDone || p.State == PlanCanceled }

// PlanWork is an amount of moves.
type PlanWork struct {
	Regions  int     `json:"regions"`           // whose replicas change
	Replicas int     `json:"replicas"`          // that are copied
	Bytes    int64   `json:"bytes"`             // of those replicas
	Seconds  float64 `json:"seconds,omitempty"` // at the present limits; 0 if a limit allows no copy
}

// Tolerance says how many failures of one kind every region survives at the same time.
type Tolerance struct {
	Of     string `json:"of"` // "store", or the key of a label, such as "zone"
	Before int    `json:"before"`
	During int    `json:"during"`
	After  int    `json:"after"`
}

// PlanPreview is what the staged changes would do.
type PlanPreview struct {
	Changes   []PlanChange `json:"changes"`
	Stores    []PlanStore  `json:"stores"`
	Pairs     []PlanPair   `json:"pairs"` // the most bytes first
	Work      PlanWork     `json:"work"`
	LimitedBy string       `json:"limited_by,omitempty"` // the limit that determines the time
	Tolerance []Tolerance  `json:"tolerance"`

	// Unsettled has the reasons for which a commit would be rejected at present.
	Unsettled   []string `json:"unsettled,omitempty"`
	Fingerprint string   `json:"fingerprint"`
}

// PlanStore is a store before and after a plan.
type PlanStore struct {
	ID       uint64            `json:"id"`
	Labels   map[string]string `json:"labels,omitempty"` // after the plan
	Capacity uint64            `json:"capacity"`         // of its disk; 0 if it is unknown
	Before   PlanShare         `json:"before"`
	After    PlanShare         `json:"after"`
}

// PlanShare is what a store holds.
type PlanShare struct {
	Regions  int    `json:"regions"`
	Leaders  int    `json:"leaders"`
	Bytes    int64  `json:"bytes"`
	DiskUsed uint64 `json:"disk_used"` // by all programs, with storage.reserve-space
}

// PlanPair counts the replicas that move from one store to another.
type PlanPair struct {
	From     uint64 `json:"from"` // 0 for additional replicas
	To       uint64 `json:"to"`   // 0 for replicas that are deleted
	Replicas int    `json:"replicas"`
	Bytes    int64  `json:"bytes"`
}

// PlanCommit is the body of a commit.
type PlanCommit struct {
	Fingerprint string `json:"fingerprint"`
}

// Plans returns the staged changes and the last committed plan.
func (c *Client) Plans(ctx context.Context) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodGet, "flotilla/plan", nil)
}

// StagePlan stages a change. Nothing moves until CommitPlan.
func (c *Client) StagePlan(ctx context.Context, change PlanChange) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodPost, "flotilla/plan/changes", change)
}

// ClearPlan drops the staged changes.
func (c *Client) ClearPlan(ctx context.Context) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodDelete, "flotilla/plan/changes", nil)
}

// PreviewPlan computes what the staged changes would do.
func (c *Client) PreviewPlan(ctx context.Context) (*PlanPreview, json.RawMessage, error) {
	return call[PlanPreview](ctx, c, http.MethodGet, "flotilla/plan/preview", nil)
}

// CommitPlan starts the plan whose preview had the fingerprint.
func (c *Client) CommitPlan(ctx context.Context, fingerprint string) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodPost, "flotilla/plan/commit", PlanCommit{fingerprint})
}

// PausePlan keeps the committed plan from beginning further moves.
func (c *Client) PausePlan(ctx context.Context) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodPost, "flotilla/plan/pause", nil)
}

// ResumePlan continues a paused plan.
func (c *Client) ResumePlan(ctx context.Context) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodPost, "flotilla/plan/resume", nil)
}

// CancelPlan ends the committed plan, and withdraws its drains, labels and number of replicas.
func (c *Client) CancelPlan(ctx context.Context) (*Plans, json.RawMessage, error) {
	return call[Plans](ctx, c, http.MethodPost, "flotilla/plan/cancel", nil)
}
