package keyspace

import (
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/proto/kind"
)

// The keyspace that V2 clients use if they name none.
const (
	DefaultName = "DEFAULT"
	DefaultID   = 0
)

// MaxID is the highest id. Ids are never reused.
const MaxID = 1<<16 - 2

// Catalog is one revision of the keyspaces and rights. The zero value is the catalog of a cluster
// that has never used them. A catalog that others can see is never changed: change a Clone.
type Catalog struct {
	Revision    uint64      `json:"revision"`
	Kind        kind.Kind   `json:"kind,omitempty"` // of the cluster; set before there are any bounds
	Reservation Reservation `json:"reservation,omitempty"`
	LastID      uint32      `json:"last_id,omitempty"`
	Keyspaces   []Keyspace  `json:"keyspaces,omitempty"` // in the order of their ids
	Access      Access      `json:"access,omitzero"`
	Standby     Standby     `json:"standby,omitzero"`

	// CompressedEtcd lets etcd keyspaces compress their values. It is never cleared.
	CompressedEtcd bool `json:"compressed_etcd,omitempty"`

	// Roles is set only in the copy that a gateway receives, and is never stored.
	Roles *Roles `json:"roles,omitempty"`

	// HistoryFrom is like Keyspace.HistoryFrom, for the keys that clients without a keyspace can read.
	HistoryFrom uint64 `json:"history_from,omitempty"`

	// Clock is set only in the copy that a client receives, if the scheduler has sent its time.
	Clock interface {
		Correct(date time.Time) time.Time
	} `json:"-"`
}

// ClusterTime takes this machine's present date, and returns the time by which tokens expire.
func (c *Catalog) ClusterTime(date time.Time) time.Time {
	if c.Clock == nil {
		return date
	}
	return c.Clock.Correct(date)
}

// Reservation says how far the ranges of API V2 are taken from V1 clients.
type Reservation string

// The steps of a reservation. Only the last cannot be undone.
const (
	Unreserved Reservation = ""
	Splitting  Reservation = "splitting" // regions are split at the bounds; stores do nothing yet
	Closed     Reservation = "closed"    // stores refuse V1 writes, and still serve V1 reads
	Reserved   Reservation = "reserved"  // stores serve API V2, and V1 clients find the ranges empty
)

// State is the state of a keyspace. All but Creating are PD's.
type State string

// The states.
const (
	Creating  State = "CREATING"  // regions are split at its bounds; stores and clients ignore it
	Enabled   State = "ENABLED"   // it is served
	Disabled  State = "DISABLED"  // stores only let transactions end
	Archived  State = "ARCHIVED"  // its data is being deleted
	Tombstone State = "TOMBSTONE" // its name and its bounds are free
)

// Keyspace is the part of a cluster that one application uses. Times are Unix seconds.
type Keyspace struct {
	ID     uint32 `json:"id"`
	Name   string `json:"name"`
	Prefix []byte `json:"prefix,omitempty"` // empty for a keyspace of API V2
	State  State  `json:"state"`

	// Kind restricts a keyspace of API V2 to raw or to transactional keys. Empty allows both. It is
	// set only at creation: later, a store that is cut off could still accept the other kind.
	Kind kind.Kind `json:"kind,omitempty"`

	CreatedAt      int64 `json:"created_at,omitempty"`
	StateChangedAt int64 `json:"state_changed_at,omitempty"`
	DropAt         int64 `json:"drop_at,omitempty"` // when a disabled keyspace is archived; 0 is never

	Quota  Quota             `json:"quota,omitzero"`
	Full   bool              `json:"full,omitempty"`   // it has exceeded Quota.Bytes
	Config map[string]string `json:"config,omitempty"` // kept for PD's clients
	Grants Grants            `json:"grants,omitempty"`

	// RecoveredAt is the timestamp of the last recovery in which an etcd keyspace may have
	// lost writes, or 0. It is set only in the copies that clients receive.
	RecoveredAt uint64 `json:"recovered_at,omitempty"`

	// HistoryFrom is like RecoveredAt for every kind of keyspace. Schedulers of 0.5.0 do not set it.
	HistoryFrom uint64 `json:"history_from,omitempty"`
}

// Quota limits a keyspace. Zero means no limit.
type Quota struct {
	Bytes    uint64 `json:"bytes,omitempty"`    // of one replica, with old versions
	Requests uint64 `json:"requests,omitempty"` // in a second, on each store
}

// V2 reports whether k is a keyspace of API V2, and not a prefix keyspace.
func (k *Keyspace) V2() bool { return len(k.Prefix) == 0 }

// Named returns the keyspace that has a name and is no tombstone, or nil.
func (c *Catalog) Named(name string) *Keyspace {
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; k.Name == name && k.State != Tombstone {
			return k
		}
	}
	return nil
}

// WithID returns the keyspace that has an id, or nil.
func (c *Catalog) WithID(id uint32) *Keyspace {
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; k.ID == id {
			return k
		}
	}
	return nil
}

// Predates reports whether the catalog is older than the keyspace with an id, if there is one.
func (c *Catalog) Predates(id uint32) bool {
	if k := c.WithID(id); k != nil {
		return k.State == Creating
	}
	return id > c.LastID
}

// MayReuseName reports whether an earlier keyspace may have had the name of k. The catalog keeps
// only the latest tombstones, so that is also the case if it lacks an earlier id.
func (c *Catalog) MayReuseName(k *Keyspace) bool {
	others := uint32(0)
	for i := range c.Keyspaces {
		if e := &c.Keyspaces[i]; DefaultID < e.ID && e.ID < k.ID && e.Name != k.Name {
			others++
		}
	}
	return others+1 < k.ID
}

// Clone returns a copy that shares no memory with c.
func (c *Catalog) Clone() *Catalog {
	next := *c
	next.Keyspaces = slices.Clone(c.Keyspaces)
	for i := range next.Keyspaces {
		k := &next.Keyspaces[i]
		k.Prefix, k.Config, k.Grants = slices.Clone(k.Prefix), maps.Clone(k.Config), maps.Clone(k.Grants)
	}
	next.Access, next.Standby = c.Access.clone(), c.Standby.clone()
	return &next
}
