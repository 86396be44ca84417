package cluster

import (
	"context"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Staged reports whether the store waits for a plan to admit it. It receives nothing until then.
func (s *Store) Staged() bool { return extpb.Store(s.Meta).Staged() }

// Admit lets a staged store receive replicas.
func (c *Cluster) Admit(ctx context.Context, id uint64) error {
	return c.changeStore(ctx, id, func(s *Store) error {
		extpb.Store(s.Meta).SetStaged(false)
		return nil
	})
}
