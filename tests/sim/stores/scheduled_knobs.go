package stores

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

// knob is something that the administrator turns on and off, and that the scheduler must keep.
type knob struct {
	name      string
	get       func(*members.Term) bool
	set       func(ctx context.Context, t *members.Term, on bool) error
	offAtRest bool // the cluster cannot come to rest while it is on

	acknowledged bool // the last value that was
	doubtful     bool // a later request for the other value has failed, and may take effect
}

// leaving drains a store. It stays on when the store is removed.
func leaving(store uint64) *knob {
	return &knob{
		name: fmt.Sprintf("the removal of store %d", store),
		get: func(t *members.Term) bool {
			s, err := t.Cluster.Store(store)
			return err == nil && (s.Leaving() || s.Removed())
		},
		set: func(ctx context.Context, t *members.Term, on bool) error {
			if on {
				return t.Cluster.RemoveStore(ctx, store)
			}
			return t.Cluster.KeepStore(ctx, store)
		},
	}
}

// setting returns a knob for a part of the settings.
func setting(name string, offAtRest bool, get func(*settings.Settings) bool, on, off func(*settings.Changes) error) *knob {
	return &knob{
		name: name, offAtRest: offAtRest,
		get: func(t *members.Term) bool { return get(t.Coordinator.Settings()) },
		set: func(ctx context.Context, t *members.Term, value bool) error {
			if value {
				return t.Coordinator.Change(ctx, on)
			}
			return t.Coordinator.Change(ctx, off)
		},
	}
}

func extraReplica() *knob {
	set := func(n int) func(*settings.Changes) error {
		return func(c *settings.Changes) error {
			return c.Set(map[string]json.RawMessage{"replication.max-replicas": fmt.Append(nil, n)})
		}
	}
	return setting("a fourth replica", true, func(s *settings.Settings) bool { return s.Replication.MaxReplicas > members.Replicas },
		set(members.Replicas+1), set(members.Replicas))
}

func eviction(store uint64) *knob {
	k := setting(fmt.Sprintf("the eviction of store %d", store), false, func(s *settings.Settings) bool { return s.Evicts(store) },
		func(c *settings.Changes) error { return c.Add(settings.EvictLeader, store) },
		func(c *settings.Changes) error { return c.Remove(settings.EvictLeader, 0) })

	// The scheduler itself ends the eviction of a removed store, so both states are right then.
	evicts := k.get
	k.get = func(t *members.Term) bool {
		if s, err := t.Cluster.Store(store); err == nil && s.Removed() {
			return k.acknowledged
		}
		return evicts(t)
	}
	return k
}

func pause(scheduler string) *knob {
	return setting("the pause of "+scheduler, true, func(s *settings.Settings) bool { return s.Paused(scheduler, time.Time{}) },
		func(c *settings.Changes) error { return c.Pause(scheduler, settings.Forever) },
		func(c *settings.Changes) error { return c.Pause(scheduler, time.Time{}) })
}
