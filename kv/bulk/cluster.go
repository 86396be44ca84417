package bulk

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Row is a key and its value.
type Row struct {
	Key, Value []byte

	// A row that expires has one of these, in the unit in which the stores keep it.
	Expires  int64 // of a raw key, in Unix seconds
	Deadline int64 // of a transactional key, in Unix milliseconds
}

// Expiry returns when the row expires, or the zero time if it never does.
func (r Row) Expiry() time.Time {
	switch {
	case r.Deadline != 0:
		return time.UnixMilli(r.Deadline)
	case r.Expires != 0:
		return time.Unix(r.Expires, 0)
	}
	return time.Time{}
}

// SetExpiry is the reverse of Expiry for one kind of key. It rounds up, so that no key expires early.
func (r *Row) SetExpiry(at time.Time, transactional bool) {
	r.Expires, r.Deadline = 0, 0
	switch {
	case at.IsZero():
	case transactional:
		r.Deadline = at.Add(time.Millisecond - 1).UnixMilli()
	default:
		r.Expires = at.Add(time.Second - 1).Unix()
	}
}

// ExpiredBy reports whether the row expires at or before a time.
func (r Row) ExpiredBy(t time.Time) bool {
	at := r.Expiry()
	return !at.IsZero() && !at.After(t)
}

// Size returns the bytes of the key and the value.
func (r Row) Size() int { return len(r.Key) + len(r.Value) }

// Cluster holds the clients of a cluster, and the kind of its keys.
type Cluster struct {
	Scheduler     *scheduler.Client
	KV            *client.Client
	Transactional bool
}

// retries applies after the clients have given up.
var retries = backoff.Retry{Pause: 100 * time.Millisecond, Timeout: time.Minute}

// Retry calls do again while the cluster is unavailable or the outcome is unknown, for up to a minute.
func Retry(ctx context.Context, do func() error) error { return retries.Do(ctx, do) }
