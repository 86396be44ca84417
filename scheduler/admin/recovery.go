package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Recovery is the state of a recovery from lost majorities.
type Recovery struct {
	Stage      string    `json:"stage"` // a recovery.Stage
	LostStores []uint64  `json:"lost_stores"`
	WaitingFor []uint64  `json:"waiting_for_stores,omitempty"`
	Began      time.Time `json:"began"`
	Why        string    `json:"why,omitempty"` // the cause of a failure
	Rounds     int       `json:"rounds"`
	Plan       Plan      `json:"plan,omitzero"` // zero until the plan is made

	// The remaining work.
	WithoutMajority int `json:"regions_without_majority"`
	Short           int `json:"regions_short_of_replicas"`
}

// Plan lists the effects of a recovery.
type Plan struct {
	ID      string          `json:"id"`
	Regions []PlannedRegion `json:"regions"`
	Gone    []GoneRegion    `json:"gone"`
	Stuck   []StuckRegion   `json:"stuck"`
	Healthy int             `json:"healthy"` // the number of regions that need no recovery
}

// PlannedRegion is a region that a recovery restores from its remaining replicas.
type PlannedRegion struct {
	ID       uint64   `json:"id"`
	StartKey string   `json:"start_key"`
	EndKey   string   `json:"end_key"`
	Leader   Peer     `json:"leader"` // the replica that will lead
	LastTerm uint64   `json:"last_term"`
	Last     uint64   `json:"last_index"`
	Commit   uint64   `json:"commit"`
	Left     []uint64 `json:"stores_left"`
	Lost     []*Peer  `json:"lost_voters"`
	Ahead    uint64   `json:"given_up_on_store,omitempty"` // a learner on this store has a longer log
	Old      []uint64 `json:"old_copies_on,omitempty"`     // stores whose disk is an older copy

	// RebuiltBecause says why the replica cannot lead, if it cannot. A new region then takes its rows
	// between the two keys, and Leader has only the store.
	RebuiltBecause string `json:"rebuilt_because,omitempty"`
	Quarantined    bool   `json:"quarantined,omitempty"` // the rows of that replica may be wrong
}

// GoneRegion is a region, or a part of one, that has no replica left. A recovery replaces it with an
// empty region. ID is 0 if the scheduler knows no region for the keys.
type GoneRegion struct {
	ID       uint64 `json:"id"`
	StartKey string `json:"start_key"`
	EndKey   string `json:"end_key"`
}

// StuckRegion is a region that a recovery cannot restore.
type StuckRegion struct {
	ID  uint64 `json:"id"`
	Why string `json:"why"`
}

// RecoveryRequest starts a recovery, or executes a plan that was made earlier.
type RecoveryRequest struct {
	Stores    []uint64 `json:"stores,omitempty"`     // the permanently lost stores
	OldCopies bool     `json:"old_copies,omitempty"` // some disks are older copies; Stores may then be empty
	PlanOnly  bool     `json:"plan_only,omitempty"`  // make the plan, but do not execute it
	Plan      string   `json:"plan,omitempty"`       // the id of the plan to execute; excludes Stores
}

const recoveryRoute = "admin/unsafe/remove-failed-stores"

// Recover starts to plan or execute a recovery, and does not wait for it. Executing a recovery
// can lose acknowledged writes.
func (c *Client) Recover(ctx context.Context, req RecoveryRequest) (*Recovery, json.RawMessage, error) {
	return call[Recovery](ctx, c, http.MethodPost, recoveryRoute, req)
}

// Recovery returns the state of the newest recovery.
func (c *Client) Recovery(ctx context.Context) (*Recovery, json.RawMessage, error) {
	return call[Recovery](ctx, c, http.MethodGet, recoveryRoute+"/show", nil)
}
