package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
)

// RegionRaft is the Raft state of a region's replicas. Each store reports its own, so they are not
// from the same instant.
type RegionRaft struct {
	Region   uint64        `json:"region,string"`
	Replicas []ReplicaRaft `json:"replicas"` // by store
}

// ReplicaRaft is the Raft state of one replica.
type ReplicaRaft struct {
	Store uint64 `json:"store,string"`
	Peer  uint64 `json:"peer,string"`

	// Role is leader, follower, candidate, pre-candidate, learner or quarantined.
	Role        string `json:"role"`
	Term        uint64 `json:"term,string"`
	LastIndex   uint64 `json:"last_index,string"`
	Commit      uint64 `json:"commit,string"`
	Applied     uint64 `json:"applied,string"`
	Hibernating bool   `json:"hibernating"`

	// Error says why the state is unknown. Only Store and Peer are valid then.
	Error string `json:"error,omitempty"`
}

// RegionRaft returns the Raft state of a region's replicas. It does not wake a hibernating region.
func (c *Client) RegionRaft(ctx context.Context, region uint64) (*RegionRaft, json.RawMessage, error) {
	return call[RegionRaft](ctx, c, http.MethodGet, "flotilla/raft/"+strconv.FormatUint(region, 10), nil)
}
