package gc

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// compactedLife is how long versions stay although only compacted revisions need them. A gateway
// serves the present from a snapshot that is some seconds old, and a request keeps its snapshot.
const compactedLife = 5 * time.Minute

// Keyspace has the settings with which a keyspace shortens its history.
type Keyspace struct {
	ID               uint32
	Name             string
	Prefix           string        // empty for a keyspace of API V2
	Life             time.Duration // 0 means the cluster's
	FollowCompaction bool
}

// Shortens reports whether the keyspace has either setting.
func (k Keyspace) Shortens() bool { return k.Life != 0 || k.FollowCompaction }

// Keyspaces returns the settings of all keyspaces. It does not block.
func (c *Collector) Keyspaces() []Keyspace { return c.o.Keyspaces() }

// KeyspacePoints returns the safe points of keyspaces. It does not block.
func (c *Collector) KeyspacePoints() []safepoint.KeyspacePoint {
	return slices.Clone(c.current().Keyspaces)
}

// PrefixesAhead returns the prefixes of the prefix keyspaces, dropped or not, in which stores may
// delete more than elsewhere. It does not block.
func (c *Collector) PrefixesAhead() (prefixes [][]byte) {
	s := c.current()
	for _, k := range s.Keyspaces {
		prefix, _ := hex.DecodeString(k.HexPrefix) // goalsOf has encoded it
		if len(prefix) > 0 && k.CollectPoint() > s.CollectPoint() {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// keyspaceInterval returns half of the shortest history, or Forever if no keyspace has its own.
func (c *Collector) keyspaceInterval() time.Duration {
	interval := safepoint.Forever
	for _, k := range c.Keyspaces() {
		if k.Life != 0 {
			interval = min(interval, k.Life/2)
		}
		if k.FollowCompaction {
			interval = min(interval, compactedLife/2)
		}
	}
	return interval
}

// advanceKeyspaces moves the safe points of the keyspaces with a shorter history.
func (c *Collector) advanceKeyspaces(ctx context.Context) error {
	keyspaces := c.Keyspaces()
	goals, unread := c.goalsOf(ctx, keyspaces)
	if len(goals) == 0 {
		return unread
	}

	// The pass covers the whole cluster, because a lock elsewhere may have its primary key in one
	// of these keyspaces, and needs the record of that key's commit.
	var latest uint64
	for _, k := range goals {
		latest = max(latest, k.Wanted)
	}
	spared, err := c.o.EndLocks(ctx, latest-1, 0)
	if err != nil {
		return fmt.Errorf("end old locks for the keyspaces with a shorter history: %w", err)
	}

	_, err = c.Change(ctx, func(s *safepoint.State, _ uint64) error {
		if c.unconfirmed.Load() {
			return errUnconfirmed
		}
		s.AdvanceKeyspaces(unchanged(goals, keyspaces, c.Keyspaces()), spared)
		return nil
	})
	if err != nil {
		return fmt.Errorf("store the safe points of keyspaces: %w", err)
	}
	return unread
}

// goalsOf returns the safe points that keyspaces want beyond the cluster's. They are valid even
// with an error, so that one unreadable keyspace does not stop the others.
func (c *Collector) goalsOf(ctx context.Context, keyspaces []Keyspace) (goals []safepoint.KeyspacePoint, unread error) {
	if !slices.ContainsFunc(keyspaces, Keyspace.Shortens) {
		return nil, nil
	}
	now, err := c.o.Timestamp(ctx)
	if err != nil {
		return nil, err
	}
	ago := func(d time.Duration) uint64 { return safepoint.NewRound(now, d).Wanted }

	for _, k := range keyspaces {
		var wanted uint64
		if k.Life != 0 {
			wanted = ago(k.Life)
		}
		if k.FollowCompaction {
			if needed, err := c.o.Uncompacted(ctx, k.ID); err == nil {
				wanted = max(wanted, min(needed, ago(compactedLife)))
			} else if unread == nil {
				unread = fmt.Errorf("read the compacted revision of keyspace %s: %w", k.Name, err)
			}
		}
		if wanted > ago(c.Settings().Life) {
			goals = append(goals, safepoint.KeyspacePoint{ID: k.ID, HexPrefix: hex.EncodeToString([]byte(k.Prefix)), Wanted: wanted})
		}
	}
	return goals, unread
}

// unchanged returns the goals of the keyspaces whose settings are still the same. A pass can take
// long, and an administrator may have corrected a mistake meanwhile.
func unchanged(goals []safepoint.KeyspacePoint, before, now []Keyspace) []safepoint.KeyspacePoint {
	old, same := make(map[uint32]Keyspace), make(map[uint32]bool)
	for _, k := range before {
		old[k.ID] = k
	}
	for _, k := range now {
		same[k.ID] = k == old[k.ID]
	}
	return slices.DeleteFunc(slices.Clone(goals), func(k safepoint.KeyspacePoint) bool { return !same[k.ID] })
}
