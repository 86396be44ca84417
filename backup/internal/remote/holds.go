package remote

import (
	"context"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Holds returns the times of the holds on the safe point, by name.
func (c *Connection) Holds(ctx context.Context) (map[string]uint64, error) {
	holds, err := c.listHolds(ctx)
	found := make(map[string]uint64)
	for _, h := range holds {
		found[h.Name] = h.At.Timestamp
	}
	return found, err
}

// HeldSince returns when a hold was first set, or the zero time if there is none of that name.
func (c *Connection) HeldSince(ctx context.Context, name string) (time.Time, error) {
	holds, err := c.listHolds(ctx)
	for _, h := range holds {
		if h.Name == name {
			return h.Since, nil
		}
	}
	return time.Time{}, err
}

func (c *Connection) listHolds(ctx context.Context) (holds []admin.Hold, err error) {
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		gc, _, err := api.GC(ctx)
		if err == nil {
			holds = gc.Holds
		}
		return err
	})
	return holds, err
}

// HoldAt holds the versions at a timestamp, or at the present time for 0.
func (c *Connection) HoldAt(ctx context.Context, name string, at client.Timestamp, ttl time.Duration) (*bulk.Hold, error) {
	hold, err := c.Hold(ctx, name, at, ttl)
	switch {
	case ReasonOf(err) != keyspace.Denied:
		return hold, err
	case strings.Contains(err.Error(), keyspace.ForeignHold):
		return nil, problem.Denied("that user's certificate, or flotilla backup release with this URL as an administrator",
			"the backup cannot be continued, because its hold %s %s", name, keyspace.ForeignHold)
	}
	return nil, problem.Denied("flotilla access grant USER hold, as an administrator",
		"a backup must keep old versions while it runs: %v", err)
}
