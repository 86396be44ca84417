package remote

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Holds returns the times of the holds on the safe point, by name.
func (c *Connection) Holds(ctx context.Context) (map[string]uint64, error) {
	found := make(map[string]uint64)
	return found, c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		gc, _, err := api.GC(ctx)
		if err != nil {
			return err
		}
		for _, h := range gc.Holds {
			found[h.Name] = h.At.Timestamp
		}
		return nil
	})
}

// HoldAt holds the versions at a timestamp, or at the present time for 0.
func (c *Connection) HoldAt(ctx context.Context, name string, at client.Timestamp, ttl time.Duration) (*bulk.Hold, error) {
	hold, err := c.Hold(ctx, name, at, ttl)
	if ReasonOf(err) == keyspace.Denied {
		return nil, problem.Denied("flotilla access grant USER hold, as an administrator", "a backup must keep old versions while it runs: %v", err)
	}
	return hold, err
}
