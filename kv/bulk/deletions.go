package bulk

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// Deleted means that rows of a timestamp cannot be read any more. The deletion of a range removes
// all versions of its keys, whatever holds there are.
type Deleted struct{ At client.Timestamp }

func (e *Deleted) Error() string {
	return fmt.Sprintf("a range of keys was deleted with its history at %s, so the keys of an earlier time may be incomplete",
		e.At.Time().UTC().Format("2006-01-02T15:04:05.000Z"))
}

// Code returns "failed_precondition".
func (e *Deleted) Code() string { return errcode.FailedPrecondition }

// Advice returns what the user can try.
func (e *Deleted) Advice() string { return "the command again, for a time after the deletion" }

// Guard keeps a copy of transactional keys from lacking the rows of a deleted range. The zero value
// is ready, and safe for concurrent use.
type Guard struct{ oldStore atomic.Bool }

// Page returns a *Deleted if a page may be incomplete. It fits scanopts.Options.OnPage.
func (g *Guard) Page(p scanopts.Page) error {
	if p.OldStore {
		g.oldStore.Store(true)
	}
	if p.DeletedAt != 0 {
		return &Deleted{client.Timestamp(p.DeletedAt)}
	}
	return nil
}

// Warning returns a remark for the user if the guard may have missed a deletion, or "". A store of an
// earlier release may have led the deletion without a record, even if it has served no page.
func (g *Guard) Warning(ctx context.Context, c Cluster) string {
	if !c.Transactional {
		return ""
	}
	releases := make(map[string]bool)
	stores, _ := c.Scheduler.GetAllStores(ctx) // without them, the pages decide
	for _, s := range stores {
		if s.State != metapb.StoreState_Tombstone {
			releases[s.GitHash] = true
		}
	}
	if !g.oldStore.Load() && len(releases) <= 1 {
		return ""
	}
	return "warning: some stores run an earlier release, which may not report range deletions; if a range was deleted meanwhile, keys of it may be missing"
}
