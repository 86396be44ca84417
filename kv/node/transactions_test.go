package node

import (
	"context"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/proto/kind"
)

type timeOf struct{ *fakeScheduler }

func (timeOf) GetTS(context.Context) (physical, logical int64, err error) { return 1_000_000, 5, nil }

// Only transactions need timestamps: the directory of a raw store stays as it was.
func TestTransactionalStoresTellHowFarTimestampsGo(t *testing.T) {
	for k, want := range map[kind.Kind]uint64{
		kind.Raw: 0, kind.Transactional: txn.Timestamp(1_000_000+timestampAhead.Milliseconds(), 5),
	} {
		s := &fakeScheduler{}
		n := newNode(t, timeOf{s})
		ctx, cancel := context.WithCancel(t.Context())
		n.ctx, n.ident.kind = ctx, k
		n.openGuards()
		n.registered.Store(true)
		var notes sync.WaitGroup
		notes.Go(n.noteTimestamps)
		wait.Until(t, "the directory has the bound of timestamps", func() bool {
			bound, err := n.dir.timestamp()
			return err == nil && bound == want
		})
		cancel()
		notes.Wait()
		require.NoError(t, n.register(t.Context(), &metapb.Store{Id: 1, Address: "here:1"}))
		require.Equal(t, want, kind.TimestampOf(s.stores[len(s.stores)-1].XXX_unrecognized))
	}
}

func TestTheFeedLearnsTheFirstTimestampAfterARestart(t *testing.T) {
	n := newNode(t, timeOf{&fakeScheduler{}})
	require.Nil(t, n.restartedAt(), "the store is new")

	require.NoError(t, n.dir.noteRegions(nil))
	restartedAt := n.restartedAt()
	first, err := n.timestamp(t.Context())
	require.NoError(t, err)
	require.Equal(t, first, restartedAt())
}
