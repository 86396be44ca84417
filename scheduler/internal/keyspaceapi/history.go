package keyspaceapi

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// SetHistory changes how long a keyspace keeps old versions. longest is gc.life-time.
func (s Service) SetHistory(
	ctx context.Context, name string, req keyspaceadmin.HistoryRequest, longest time.Duration,
) (*keyspaceadmin.Keyspace, error) {
	changes, err := historyChanges(req, longest)
	if err != nil {
		return nil, err
	}
	x, k, err := s.named(name)
	if err != nil {
		return nil, err
	}
	if x.Kind == kind.Raw || k.Kind == kind.Raw {
		return nil, invalidf("keyspace %s holds raw keys, which have no history", k.Name)
	}

	k, err = s.Keeper.SetConfig(ctx, k.ID, changes)
	return s.changed(ctx, k, err)
}

// historyChanges returns a request as changes of a keyspace's configuration, where nil deletes a key.
func historyChanges(req keyspaceadmin.HistoryRequest, longest time.Duration) (map[string]*string, error) {
	changes := make(map[string]*string)
	if req.LifeTime != nil {
		switch life, err := quantity.ParseDuration(*req.LifeTime); {
		case err != nil:
			return nil, invalidf("the life time %.40q is not a duration such as 15m, or 0 for the cluster's", *req.LifeTime)
		case life > longest:
			return nil, invalidf("a keyspace cannot keep versions longer than the cluster's %v: raise gc.life-time first", longest)
		case life == 0:
			changes[keyspace.ConfigLifeTime] = nil
		default:
			changes[keyspace.ConfigLifeTime] = new(life.String())
		}
	}

	if req.FollowCompaction != nil {
		changes[keyspace.ConfigFollowCompaction] = nil
		if *req.FollowCompaction {
			changes[keyspace.ConfigFollowCompaction] = new("true")
		}
	}

	if len(changes) == 0 {
		return nil, invalidf("a history needs life_time or follow_compaction")
	}
	return changes, nil
}

func showHistory(h keyspace.History) keyspaceadmin.History {
	shown := keyspaceadmin.History{FollowCompaction: h.FollowCompaction}
	if h.LifeTime != 0 {
		shown.LifeTime = h.LifeTime.String()
	}
	return shown
}
