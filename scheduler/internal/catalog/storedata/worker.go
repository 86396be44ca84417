package storedata

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/locks"
)

// Worker runs jobs during one term. It is safe for concurrent use.
type Worker struct {
	Cluster *cluster.Cluster
	Leading func() bool
	Stores  *storecall.Pool
	Locks   *locks.Ender
	GC      *gc.Collector
}

// Do runs a job. Only the text of a *lifecycle.NotEmpty contains a key.
func (w *Worker) Do(ctx context.Context, j *lifecycle.Job) error {
	return w.Locks.WithClient(ctx, func(ctx context.Context, c *client.Client) error {
		if j.Action == lifecycle.Erase {
			return w.erase(ctx, c, j)
		}
		for _, r := range j.Ranges {
			if err := findKey(ctx, c, j.Kind, r); err != nil {
				return err
			}
		}
		if j.Action == lifecycle.CheckUnused {
			return w.findOldKey(ctx, c, j.Ranges)
		}
		return nil
	})
}
