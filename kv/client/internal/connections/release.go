package connections

import (
	"context"

	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// CheckRelease refuses a command that a store would take for another. The first release, which
// reports no feature level, writes an empty value for a compare-and-swap that is to delete.
func (p *Pool) CheckRelease(ctx context.Context, id uint64, cmd wire.Command) error {
	if swap, is := cmd.(*wire.RawSwap); !is || !swap.Delete || p.hasLevel(id) {
		return nil
	}
	if _, err := p.Resolve(ctx, id); err != nil { // it may have been upgraded since the last look-up
		return errors.New(err.Error()) // the scheduler's status must not count as the store's
	}
	if !p.hasLevel(id) {
		return status.Errorf(codes.Unimplemented, "store %d runs a release without conditional deletes: upgrade it", id)
	}
	return nil
}

func (p *Pool) hasLevel(id uint64) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	k, ok := p.byID[id]
	return ok && k.level > 0
}
