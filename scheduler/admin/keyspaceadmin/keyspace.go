package keyspaceadmin

import (
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// The states of a Keyspace.
const (
	Creating  = "CREATING"  // regions are being split at its bounds
	Enabled   = "ENABLED"   // it is served
	Disabled  = "DISABLED"  // requests are refused, and its data is kept
	Archived  = "ARCHIVED"  // its data is being deleted
	Tombstone = "TOMBSTONE" // it is gone, and its name is free
)

// Keyspace is the part of a cluster that one application uses.
type Keyspace struct {
	ID     uint32      `json:"id"`
	Name   string      `json:"name"`
	Prefix admin.Bytes `json:"prefix,omitempty"` // empty for a keyspace of API V2
	State  string      `json:"state"`
	Kind   string      `json:"kind,omitempty"` // "transactional" or "raw"; empty with both kinds or a prefix

	WaitsFor string `json:"waits_for,omitempty"` // what delays its creation or deletion

	// OutOfService means that the gateways reject all requests of etcd's API, until the keyspace is
	// repaired or an undo has finished.
	OutOfService bool `json:"out_of_service,omitempty"`

	CreatedAt      time.Time `json:"created_at,omitzero"`
	StateChangedAt time.Time `json:"state_changed_at,omitzero"`
	DropAt         time.Time `json:"drop_at,omitzero"` // when the deletion of a dropped keyspace begins

	Quota  Quota             `json:"quota"`
	Full   bool              `json:"full"` // stores refuse puts, because it has exceeded Quota.Bytes
	Usage  Usage             `json:"usage"`
	Config map[string]string `json:"config,omitempty"` // kept for PD's clients

	History History `json:"history,omitzero"`

	// DivideDeletions lets a deletion of etcd's API take several revisions, if it is too large for one.
	DivideDeletions bool `json:"divide_deletions,omitempty"`

	// Unconfirmed lists the stores that do not enforce the newest change yet. It is empty in a List.
	Unconfirmed []uint64 `json:"unconfirmed_stores,omitempty"`
}

// Etcd reports whether the keyspace is served through etcd's API.
func (k *Keyspace) Etcd() bool { return k.Config[keyspace.ConfigAPI] == keyspace.APIEtcd }

// Quota limits a keyspace. Zero means no limit.
type Quota struct {
	Bytes    uint64 `json:"bytes"`    // of one replica, with old versions
	Requests uint64 `json:"requests"` // in a second, on each store
}

// History says which old versions a keyspace gives up before the cluster does.
type History struct {
	// LifeTime, such as "15m0s", replaces a longer gc.life-time. Empty means the cluster's.
	LifeTime string `json:"life_time,omitempty"`

	// FollowCompaction lets Compact of etcd's API free the space of the compacted revisions.
	FollowCompaction bool `json:"follow_compaction,omitempty"`
}

// Usage is the sum of what the regions of a keyspace have last reported.
type Usage struct {
	Regions int    `json:"regions"`
	Bytes   uint64 `json:"bytes"` // of one replica, with old versions

	Reads        float64 `json:"reads_per_second"`
	Writes       float64 `json:"writes_per_second"`
	BytesRead    float64 `json:"bytes_read_per_second"`
	BytesWritten float64 `json:"bytes_written_per_second"`
}

// List holds the keyspaces that are not tombstones, in the order of their ids.
type List struct {
	Revision    uint64     `json:"revision"` // 0 if the cluster has never used keyspaces or rights
	Kind        string     `json:"kind"`     // of the cluster: "raw", "transactional" or "undecided"
	Reserved    bool       `json:"reserved"` // the ranges of API V2 are taken from V1 clients
	Keyspaces   []Keyspace `json:"keyspaces"`
	Unconfirmed []uint64   `json:"unconfirmed_stores,omitempty"` // they do not enforce this revision yet
}

// CreateRequest describes a new keyspace.
type CreateRequest struct {
	Name   string            `json:"name"`
	Prefix admin.Bytes       `json:"prefix,omitempty"` // makes it a prefix keyspace, for V1 clients
	Raw    bool              `json:"raw,omitempty"`    // with a prefix: makes an undecided cluster raw
	Quota  Quota             `json:"quota,omitzero"`
	Config map[string]string `json:"config,omitempty"`

	// Kind is "transactional", "raw" or "both": the keys that a keyspace of API V2 accepts. It cannot
	// be changed later. The default is "transactional", but "both" for the keyspace DEFAULT, which
	// TiKV's raw and transactional clients use if they name no other.
	Kind string `json:"kind,omitempty"`
}

// BothKinds is the Kind of a request for a keyspace that holds raw and transactional keys separately.
const BothKinds = "both"

// OnlyKind returns the only kind of keys that the new keyspace accepts. The result is empty for a
// keyspace with both kinds, and for a prefix keyspace, which has the kind of its cluster.
func (r CreateRequest) OnlyKind() kind.Kind {
	switch {
	case len(r.Prefix) > 0: // the scheduler rejects any kind
	case r.Kind == BothKinds:
		return ""
	case r.Kind == "" && r.Name != keyspace.DefaultName:
		return kind.Transactional
	}
	return kind.Kind(r.Kind)
}

// QuotaRequest changes the limits that are not nil. Zero removes a limit.
type QuotaRequest struct {
	Bytes    *uint64 `json:"bytes,omitempty"`
	Requests *uint64 `json:"requests,omitempty"`
}

// HistoryRequest changes the settings of a History that are not nil.
type HistoryRequest struct {
	LifeTime         *string `json:"life_time,omitempty"` // "0" returns to the cluster's
	FollowCompaction *bool   `json:"follow_compaction,omitempty"`
}

// DeletionsRequest changes Keyspace.DivideDeletions. Divide is required.
type DeletionsRequest struct {
	Divide *bool `json:"divide,omitempty"`
}

// DropRequest says how a keyspace is dropped.
type DropRequest struct {
	Now bool    `json:"now,omitempty"` // delete the data at once, and not after 24 hours
	ID  *uint32 `json:"id,omitempty"`  // if set, the request fails unless the keyspace has this id
}
