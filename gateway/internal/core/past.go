package core

import (
	"context"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
)

// isPlausible reports whether a number can be a timestamp. A smaller one is a Unix time or a duration
// without its unit, and a read at it would silently find nothing.
func isPlausible(at client.Timestamp) bool { return at.Time().Year() >= 2000 }

// moment is the time of a read. The zero value is the present.
type moment struct {
	at       client.Timestamp
	relative bool // the same text means a later time in the next request
}

// past returns the moment that a request names. Only transactional keys have a past.
func (c *Call) past(ctx context.Context, t target, text string) (m moment, err error) {
	if err := t.needTransactions(); err != nil {
		return m, err
	}

	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		m.at = client.Timestamp(n)
	} else if wall, err := time.Parse(time.RFC3339, text); err == nil {
		m.at = client.TimestampOf(wall)
	} else if p, err := client.ParsePosition(text); err == nil && isPlausible(p.Time) {
		if err := c.checkPosition(t, p); err != nil {
			return m, err
		}
		m.at = p.Time
	} else if ago, err := quantity.ParseDuration(text); err == nil && ago > 0 {
		now, err := t.kv.Now(ctx)
		if err != nil {
			return m, err
		}
		m = moment{at: client.TimestampOf(now.Time().Add(-ago)), relative: true}
	}

	if !isPlausible(m.at) {
		return m, Invalid("%.60q is not a time to read at: give a commit_ts, a position, "+
			"a time such as 2026-01-31T09:30:00Z, or a duration ago such as 5m", text)
	}
	return m, nil
}

func (c *Call) checkPosition(t target, p client.Position) error {
	switch {
	case p.Cluster != 0 && p.Cluster != c.service.clusterID():
		return errcode.New(errcode.ClusterMismatch, "the position belongs to another cluster: give one of this cluster")
	case p.Keyspace != 0 && p.Keyspace != t.keyspaceID:
		return Invalid("the position belongs to another keyspace, or to a dropped one: give one of this keyspace")
	}
	return nil
}

// view reads the snapshot at a time, or the present if that is 0.
func (t target) view(ctx context.Context, at client.Timestamp, fn func(*client.Tx) error) error {
	if at == 0 {
		return t.kv.View(ctx, fn)
	}
	return t.kv.ViewAt(ctx, at, fn)
}
