package bulk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

// Hold keeps the versions at one timestamp from garbage collection. It is a service safe point that
// is renewed in the background, and that expires if the process dies.
type Hold struct {
	At client.Timestamp

	cluster Cluster
	name    string
	ttl     time.Duration
	stop    context.CancelFunc
	stopped chan struct{}
}

// Hold holds at, or the present time if at is 0. The name appears in flotilla gc show, and must be
// unique. If the scheduler rejects at as too old (see Renew), the error matches client.ErrTooOld.
// The caller must call Release or Leave.
func (c Cluster) Hold(ctx context.Context, name string, at client.Timestamp, ttl time.Duration) (*Hold, error) {
	h := &Hold{At: at, cluster: c, name: name, ttl: ttl, stopped: make(chan struct{})}
	if err := h.take(ctx); err != nil {
		return nil, err
	}
	ctx, h.stop = context.WithCancel(ctx)
	go func() {
		defer close(h.stopped)
		for env.Real().Sleep(ctx, min(ttl/4, time.Minute)) == nil {
			_ = h.Renew(ctx) // if the versions are gone, the reads fail
		}
	}()
	return h, nil
}

func (h *Hold) take(ctx context.Context) (err error) {
	if h.At != 0 {
		return h.Renew(ctx)
	}
	for range 10 { // a short gc.life-time may pass between the two calls
		if h.At, err = h.cluster.Now(ctx); err == nil {
			err = h.Renew(ctx)
		}
		if !errors.Is(err, client.ErrTooOld) {
			break
		}
	}
	return err
}

// Renew extends the hold now. If it succeeds, the cluster's safe point has never passed At.
// That of a keyspace may have passed it before the hold began, unless the hold is a backup's.
// The scheduler's CollectPoints shows whether it has.
func (h *Hold) Renew(ctx context.Context) error {
	return Retry(ctx, func() error {
		oldest, err := h.cluster.Scheduler.UpdateServiceSafePoint(ctx, h.name, uint64(h.At), h.ttl)
		if err == nil && oldest > uint64(h.At) {
			err = fmt.Errorf("hold the versions of %s: %w", h.At.Time().UTC().Format(time.RFC3339), client.ErrTooOld)
		}
		return err
	})
}

// Leave ends the renewals, so that the hold expires unless a later run takes it over.
func (h *Hold) Leave() {
	h.stop()
	<-h.stopped
}

// Release ends the hold, also if ctx has ended. If that fails, the hold expires by itself.
func (h *Hold) Release(ctx context.Context) {
	h.Leave()
	h.cluster.Release(ctx, h.name)
}

// Release ends the hold of an earlier run, if there is one.
func (c Cluster) Release(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_, _ = c.Scheduler.UpdateServiceSafePoint(ctx, name, 0, 0) // it expires otherwise
}
