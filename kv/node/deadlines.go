package node

import (
	"context"

	"github.com/flotillakv/flotilla/internal/feature"
)

// deadlines implements txn.Deadlines.
type deadlines struct{ node *Node }

func (d deadlines) Allowed(ctx context.Context) (bool, error) {
	return d.node.level.Require(ctx, feature.Deadlines)
}

func (deadlines) Overdue([]byte, uint64) {}
