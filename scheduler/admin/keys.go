package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// The limits of the key browser.
const (
	MaxListedKeys  = 200     // on one page
	MaxKeyVersions = 100     // in the details of a key
	MaxListedValue = 256     // bytes of a value in a list of keys or versions
	MaxShownValue  = 4 << 10 // bytes of the present value in the details of a key
)

// Bytes is a key or a value of a user. It is hexadecimal in JSON.
type Bytes = TxnKey

// Keys is a page of the cluster's keys, in order. It may be short or empty although more follow.
type Keys struct {
	Keys []ListedKey `json:"keys"`
	Next Bytes       `json:"next,omitempty"` // where the next page begins; empty after the last one
}

// ListedKey is a key with the beginning of its value. A key that has only a lock has an empty value.
type ListedKey struct {
	Key    Bytes `json:"key"`
	Value  Bytes `json:"value"`
	Size   int   `json:"size"` // of the whole value
	Locked bool  `json:"locked,omitempty"`

	Deadline time.Time `json:"deadline,omitzero"` // when the value expires
	Etcd     *EtcdKey  `json:"etcd,omitempty"`
}

// KeyDetail is what the cluster holds for one key.
type KeyDetail struct {
	Key        Bytes  `json:"key"`
	Region     uint64 `json:"region,string"`
	Value      *Bytes `json:"value,omitempty"`       // its beginning; nil if the key has no value
	Size       int    `json:"size"`                  // of the whole value
	TTLSeconds int64  `json:"ttl_seconds,omitempty"` // only of a raw key

	Deadline time.Time `json:"deadline,omitzero"` // when the value expires
	Etcd     *EtcdKey  `json:"etcd,omitempty"`

	Lock         *KeyLock     `json:"lock,omitempty"`
	Versions     []KeyVersion `json:"versions"`      // the newest first; a raw key has none
	MoreVersions bool         `json:"more_versions"` // there may be older ones
}

// KeyLock is the lock of a transaction that has not ended at this key.
type KeyLock struct {
	Kind      string    `json:"kind"` // put, delete or lock
	Start     uint64    `json:"start_ts,string"`
	Time      time.Time `json:"time"` // of the start
	Primary   Bytes     `json:"primary"`
	TTLMillis int64     `json:"ttl_ms"` // counted from the start
}

// KeyVersion is the outcome of one transaction at a key.
type KeyVersion struct {
	Kind   string    `json:"kind"` // put, delete, lock or rollback
	Start  uint64    `json:"start_ts,string"`
	Commit uint64    `json:"commit_ts,string"` // 0 for a rollback
	Time   time.Time `json:"time"`             // of the commit, or of the start for a rollback
	Value  *Bytes    `json:"value,omitempty"`  // its beginning; nil unless Kind is put
	Size   int       `json:"size"`             // of the whole value

	Deadline time.Time `json:"deadline,omitzero"` // when the value expires
}

// EtcdKey is what etcd's API knows of a key besides its value.
type EtcdKey struct {
	CreateRevision int64  `json:"create_revision,string"`
	ModRevision    int64  `json:"mod_revision,string"`
	Version        int64  `json:"version,string"`
	Lease          string `json:"lease,omitempty"` // hexadecimal, as etcdctl shows it
}

// EtcdKeyspace describes an etcd keyspace at one revision.
type EtcdKeyspace struct {
	Revision  int64 `json:"revision,string"`           // 0 until it is set up, imported or restored
	Compacted int64 `json:"compacted_revision,string"` // 0 until its first compaction

	Keys   Count `json:"keys"`
	Leases Count `json:"leases"`

	// Page has some leases in the order of their ids, and Next is the id that follows them.
	Page []EtcdLease `json:"page"`
	Next string      `json:"next,omitempty"`
}

// EtcdLease is a lease. Only a gateway knows how much of its time is left.
type EtcdLease struct {
	ID         string `json:"id"`          // as in EtcdKey
	TTLSeconds int64  `json:"ttl_seconds"` // as granted
	Keys       Count  `json:"keys"`
	Revoked    bool   `json:"revoked,omitempty"` // its keys are being deleted
}

// Count is a number of keys or leases.
type Count struct {
	Count int  `json:"count"`
	More  bool `json:"more,omitempty"` // the counting has stopped early
}

// Keys lists up to limit keys, beginning at from. It needs an administrator's certificate, and a
// member with the configuration key console.browse-keys.
func (c *Client) Keys(ctx context.Context, from []byte, limit int) (*Keys, json.RawMessage, error) {
	return call[Keys](ctx, c, http.MethodGet, fmt.Sprintf("flotilla/keys?from=%x&limit=%d", from, limit), nil)
}

// KeyDetail returns the value, the lock and the newest versions of a key. It needs the same as Keys.
func (c *Client) KeyDetail(ctx context.Context, key []byte) (*KeyDetail, json.RawMessage, error) {
	return call[KeyDetail](ctx, c, http.MethodGet, fmt.Sprintf("flotilla/keys/detail?key=%x", key), nil)
}
