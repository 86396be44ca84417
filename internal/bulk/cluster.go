package bulk

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Row is a key and its value.
type Row struct {
	Key, Value []byte
	Expires    int64 // a Unix time in seconds; 0 means never, as for all transactional keys
}

// Size returns the bytes of the key and the value.
func (r Row) Size() int { return len(r.Key) + len(r.Value) }

// Cluster holds the clients of a cluster, and the kind of its keys.
type Cluster struct {
	Scheduler     *scheduler.Client
	KV            *client.Client
	Transactional bool
}

const (
	patience = time.Minute // after the first of several failures in a row
	pause    = 100 * time.Millisecond
)

// retrier decides whether to try again after the clients have given up.
type retrier struct{ failingSince time.Time }

// again reports whether to try again after err, and pauses if so.
func (r *retrier) again(ctx context.Context, err error) bool {
	temporary := client.IsOutcomeUnknown(err) || errors.As(err, new(*client.Unavailable)) || errors.As(err, new(*scheduler.Unavailable))
	if r.failingSince.IsZero() {
		r.failingSince = time.Now()
	}
	return temporary && time.Since(r.failingSince) < patience && env.Real().Sleep(ctx, pause) == nil
}

// Retry calls do again while the cluster is unavailable or the outcome is unknown, for up to a minute.
func Retry(ctx context.Context, do func() error) error {
	for r := new(retrier); ; {
		if err := do(); err == nil || !r.again(ctx, err) {
			return err
		}
	}
}
