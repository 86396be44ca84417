package server

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
)

const pairPause = time.Second

// recordPair gives the catalog this member's setting pair-ca-path. It waits until every server has the
// feature level. While the members differ, the setting of the one that leads applies.
func (s *Server) recordPair(ctx context.Context, t *term) {
	paired, logged := s.config.Security.PairCAPath != "", ""
	for {
		x, err := t.catalog.Index()
		if err == nil && x.Access.Pair.On == paired {
			return
		}

		if err == nil {
			_, err = t.catalog.Change(ctx, func(c *keyspace.Catalog) error {
				c.SetPaired(paired, s.ClusterID(), t.catalog.Now())
				return nil
			})
			switch {
			case err == nil && paired:
				t.events.Record(ctx, "access", "the cluster shares the credentials of applications with another site")
				return
			case err == nil:
				t.events.Record(ctx, "access", "the cluster no longer shares credentials with another site")
				return
			case errors.Is(err, cluster.ErrNotBootstrapped) || ctx.Err() != nil: // a new cluster waits for its stores
			case err.Error() != logged:
				logged = err.Error()
				s.log.Warn("cannot apply security.pair-ca-path to tokens and revocations yet, trying again", "err", err)
			}
		}
		if s.env.Sleep(ctx, pairPause) != nil {
			return
		}
	}
}

// indexForClients returns the catalog with the field Standby.Unused. The setting decides, because a new
// cluster records its pair only when it has stores.
func (s *Server) indexForClients(k *catalog.Keeper) (*keyspace.Index, error) {
	x, err := k.Index()
	if err != nil || s.config.Security.PairCAPath == "" || !x.IsUnused() {
		return x, err
	}

	marked := x.Clone()
	marked.Standby.Unused = true
	return keyspace.NewIndex(marked), nil
}
