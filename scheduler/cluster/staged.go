package cluster

import (
	"context"

	"github.com/flotillakv/flotilla/internal/stagedstore"
)

// Staged reports whether the store waits for a plan to admit it. It receives nothing until then.
func (s *Store) Staged() bool { return stagedstore.Is(s.Meta) }

// Admit lets a staged store receive replicas.
func (c *Cluster) Admit(ctx context.Context, id uint64) error {
	return c.changeStore(ctx, id, func(s *Store) error {
		stagedstore.Set(s.Meta, false)
		return nil
	})
}
