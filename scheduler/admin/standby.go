package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// The roles of a cluster. It serves applications only in the first.
const (
	RoleServing   = "serving"
	RoleDemoted   = "demoted"
	RoleStandby   = "standby"
	RolePromoting = "promoting" // flotilla standby promote has begun, and has not finished
)

// Standby describes the role of a cluster, and how far a standby has followed its source.
type Standby struct {
	Role  string    `json:"role"`
	Since time.Time `json:"since,omitzero"` // when the role began; zero if the cluster has always served

	// Number is that of the promotion by which the cluster serves, or has served last. Of two sites, the
	// one with the higher number should serve. It is 0 for a cluster that was never promoted.
	Number uint64 `json:"number,omitempty"`

	// Rehearsal means that the last promotion was only a test, and that the source has kept serving.
	Rehearsal bool `json:"rehearsal,omitempty"`

	// Unchecked means that the cluster has just started again, and that its follower has not yet looked
	// for a promotion of the other site. Probes fail meanwhile.
	Unchecked bool `json:"unchecked,omitempty"`

	// Successor is the promotion by which another cluster has taken this one's place, or nil. Yielded means
	// that this cluster was still serving then, and so has demoted itself.
	Successor *StandbySuccessor `json:"successor,omitempty"`
	Yielded   bool              `json:"yielded,omitempty"`

	// Reached is the moment of the source whose keys a standby has, or at which it was promoted. It
	// is zero until the first load has ended. LagSeconds is its age, and is 0 unless the role is
	// standby or promoting.
	Reached    Moment  `json:"reached,omitzero"`
	LagSeconds float64 `json:"lag_seconds"`

	// AheadSeconds is how far Reached lies in this cluster's future. The clocks of the two sites differ
	// then, so the true lag is unknown, and LagSeconds is 0.
	AheadSeconds float64 `json:"ahead_seconds,omitempty"`

	Location string `json:"location,omitempty"` // the URL of the backups, without secrets
	Backup   string `json:"backup,omitempty"`   // the id of the chain

	// Loading means that the follower compares all keys with a full backup, or is permitted to begin.
	Loading bool `json:"loading,omitempty"`

	// SourceDemoted means that the source was demoted at Reached, and that its writes had ended.
	SourceDemoted bool `json:"source_demoted,omitempty"`

	// RawKeyspaces lists the source's keyspaces that have raw keys, which a standby lacks.
	RawKeyspaces []string `json:"raw_keyspaces,omitempty"`

	// Follower is nil unless the cluster is a standby, or may become one.
	Follower *StandbyFollower `json:"follower,omitempty"`

	// Idle is nil if Follower is set, and if no idle follower has reported for a day.
	Idle *IdleFollower `json:"idle_follower,omitempty"`
}

// IdleFollower describes the process of flotilla standby follow --wait in a cluster that is no standby.
// That process demotes the cluster when the backups of the other site show a promotion.
type IdleFollower struct {
	// These are empty if no follower has reported to this leader.
	Host     string `json:"host,omitempty"`
	Location string `json:"location,omitempty"` // the URL of the other site's backups, without secrets

	// SilentSeconds is the time since its last report, or since the scheduler became the leader.
	SilentSeconds float64 `json:"silent_seconds"`

	// Unused means that the cluster is empty, and becomes a standby when the follower can load a backup.
	Unused bool `json:"unused,omitempty"`

	// Problem says why it cannot read the URL or load a backup, and what to do. It is empty if it can.
	Problem string `json:"problem,omitempty"`
}

// StandbyFollower describes the process of flotilla standby follow.
type StandbyFollower struct {
	Host string `json:"host,omitempty"` // empty if no follower has reported to this leader

	// SilentSeconds is the time since its last report, or since the scheduler became the leader.
	SilentSeconds float64 `json:"silent_seconds"`

	// CurrentSeconds is the time since it last found that the standby has all layers at the URL. It is
	// nil if that has not happened.
	CurrentSeconds *float64 `json:"current_seconds,omitempty"`

	// Problem says why it cannot advance, and what to do. It is empty if it can.
	Problem string `json:"problem,omitempty"`

	// Newest is the newest whole layer that a follower has found during a promotion, which lets it apply
	// none. It is nil in the other roles, and until a follower has looked.
	Newest *StandbyLayer `json:"newest,omitempty"`
}

// StandbyLayer describes a layer of the source's backups.
type StandbyLayer struct {
	End uint64 `json:"end,string"` // a timestamp of the source

	// Final is a timestamp after the last write of the demoted source. It is 0 if the source was not
	// demoted at End, or if its writes had not ended.
	Final uint64 `json:"final,omitempty,string"`

	// LookSeconds is the time since the follower began the look that has found no later layer.
	LookSeconds float64 `json:"look_seconds"`
}

// StandbySuccessor describes the promotion of the other site.
type StandbySuccessor struct {
	Number    uint64    `json:"number"`
	ClusterID uint64    `json:"cluster_id,string"`
	Promoted  time.Time `json:"promoted"` // by that cluster's clock

	// Copied is the moment of this cluster whose keys the successor got. It lacks all later writes.
	Copied Moment `json:"copied"`
}

// Standby returns the role of the cluster.
func (c *Client) Standby(ctx context.Context) (*Standby, json.RawMessage, error) {
	return call[Standby](ctx, c, http.MethodGet, "flotilla/standby", nil)
}
