package pd20260805

import (
	"context"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/opt"
	"github.com/tikv/pd/client/pkg/caller"

	"github.com/flotillakv/flotilla/tests/compat/pdsuite"
)

var release = pdsuite.Release{
	Open: func(ctx context.Context, scheduler []string, opts ...opt.ClientOption) (pd.Client, error) {
		return pd.NewClientWithContext(ctx, caller.TestComponent, scheduler, pd.SecurityOption{}, opts...)
	},
	GetStore: func(ctx context.Context, c pd.Client, id uint64) (*metapb.Store, error) {
		return c.GetStore(ctx, id)
	},
	QueryRegion: true,
}

func TestScheduler(t *testing.T) { pdsuite.Run(t, release) }
