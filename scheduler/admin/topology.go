package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// The headers that carry a revision of the topology, as a decimal number.
const (
	// RevisionHeader is in the responses of the leader. After a change, it includes that change.
	RevisionHeader = "Flotilla-Revision"

	// MinRevisionHeader demands that a request sees all changes up to a revision.
	MinRevisionHeader = "Flotilla-Min-Revision"
)

// How long a long poll of the topology waits for a change.
const (
	DefaultTopologyWait = 30 * time.Second
	MaxTopologyWait     = 5 * time.Minute
)

// Topology is a snapshot of the topology, a list of changes, or a progress mark, which has no
// changes. As a server-sent event, it may be one page of a snapshot.
type Topology struct {
	// Snapshot means that the changes replace all that the watcher has. Only the first page has it.
	Snapshot bool             `json:"snapshot,omitempty"`
	Changes  []TopologyChange `json:"changes"`

	// Revision is what the watcher has reached after the changes. It is 0 in all pages of a snapshot
	// but the last.
	Revision uint64 `json:"revision"`
}

// TopologyChange replaces or removes the object with this kind and id. The value is in the field
// with the kind's name. Of removed objects only an operator has one, which says how it ended.
type TopologyChange struct {
	Revision uint64 `json:"revision"`
	Kind     string `json:"kind"`         // store, region, operator, settings or plan
	ID       uint64 `json:"id,omitempty"` // of the store, of the region, or of the operator's region
	Removed  bool   `json:"removed,omitempty"`

	Store    *TopologyStore  `json:"store,omitempty"`
	Region   *TopologyRegion `json:"region,omitempty"`
	Operator json.RawMessage `json:"operator,omitempty"` // an Operator without Hitch
	Settings json.RawMessage `json:"settings,omitempty"`
	Plan     json.RawMessage `json:"plan,omitempty"`
}

// TopologyStore is a store without its statistics.
type TopologyStore struct {
	Address        string            `json:"address"` // empty until the store has registered
	PeerAddress    string            `json:"peer_address,omitempty"`
	StatusAddress  string            `json:"status_address,omitempty"`
	Version        string            `json:"version"`
	StartedAt      int64             `json:"start_timestamp,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	NodeStateName  string            `json:"node_state_name"` // such as Serving, Removing or Removed
	Health         string            `json:"health"`          // Up, Disconnected, Down or Tombstone
	Answers        bool              `json:"answers"`         // it is up, and answers the scheduler's probes
	DamagedPeerIDs []uint64          `json:"damaged_peer_ids,omitempty"`
	Staged         bool              `json:"staged,omitempty"` // it waits for a plan to admit it
}

// TopologyRegion is a region without its statistics. Its keys are hexadecimal.
type TopologyRegion struct {
	StartKey string `json:"start_key"`
	EndKey   string `json:"end_key"`
	Epoch    struct {
		ConfVer uint64 `json:"conf_ver"`
		Version uint64 `json:"version"`
	} `json:"epoch"`
	Peers          []*Peer  `json:"peers"`
	Leader         *Peer    `json:"leader,omitempty"` // nil until one has reported to the scheduler's leader
	DownPeerIDs    []uint64 `json:"down_peer_ids,omitempty"`
	PendingPeerIDs []uint64 `json:"pending_peer_ids,omitempty"`
}

// TopologyQuery selects changes of the topology.
type TopologyQuery struct {
	After              uint64        // the revision that the caller has; 0 asks for a snapshot
	Kinds              []string      // none means all
	SkipRegionSnapshot bool          // a snapshot has no regions
	Wait               time.Duration // for a change; 0 responds at once
}

// Topology returns the changes after a revision, or a snapshot if the leader does not have them.
// A snapshot of more than 100,000 regions may exceed this client's limit for a response: use
// WatchTopology of package scheduler/client for that.
func (c *Client) Topology(ctx context.Context, q TopologyQuery) (*Topology, json.RawMessage, error) {
	query := url.Values{
		"after": {strconv.FormatUint(q.After, 10)}, "kind": q.Kinds, "wait": {q.Wait.String()},
		"skip_region_snapshot": {strconv.FormatBool(q.SkipRegionSnapshot)},
	}
	return call[Topology](ctx, c, http.MethodGet, "flotilla/topology?"+query.Encode(), nil)
}

// Tracking returns a client whose requests demand at least *revision, and whose responses raise
// it. Clients of different members may share the variable, but must not use it concurrently.
func (c *Client) Tracking(revision *uint64) *Client {
	return NewClient(c.url, func(req *http.Request) (*http.Response, error) {
		req.Header.Set(MinRevisionHeader, strconv.FormatUint(*revision, 10))
		resp, err := c.send(req)
		if err == nil {
			returned, _ := strconv.ParseUint(resp.Header.Get(RevisionHeader), 10, 64) // or 0
			*revision = max(*revision, returned)
		}
		return resp, err
	})
}
