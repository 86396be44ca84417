package pd20260609

import (
	"context"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/opt"

	"github.com/flotillakv/flotilla/tests/compat/pdsuite"
)

func release(queryRegion bool) pdsuite.Release {
	return pdsuite.Release{
		Open: func(ctx context.Context, scheduler []string, opts ...opt.ClientOption) (pd.Client, error) {
			return pd.NewClientWithContext(ctx, scheduler, pd.SecurityOption{}, append(opts, opt.WithEnableRouterClient(queryRegion))...)
		},
		GetStore: func(ctx context.Context, c pd.Client, id uint64) (*metapb.Store, error) {
			return c.GetStore(ctx, id)
		},
		QueryRegion: queryRegion,
	}
}

func TestSchedulerByUnaryLookUps(t *testing.T) { pdsuite.Run(t, release(false)) }

func TestSchedulerByQueryRegion(t *testing.T) { pdsuite.Run(t, release(true)) }
