package backup

import (
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// commitPrimaryOnly writes a value to two keys of one region, and leaves the second one locked.
func (s *site) commitPrimaryOnly(primary, secondary, value []byte) {
	s.prewrite(primary, secondary, value)(primary)
}

// prewrite locks two keys of one region, and returns a function that commits some of them.
func (s *site) prewrite(primary, secondary, value []byte) (commit func(keys ...[]byte)) {
	ctx := s.t.Context()
	r, err := s.conn.Scheduler.GetRegion(ctx, mvcc.EncodeKey(primary))
	require.NoError(s.t, err)
	leader, err := s.conn.Scheduler.GetStore(ctx, r.Leader.StoreId)
	require.NoError(s.t, err)
	conn, err := grpc.NewClient(leader.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	require.NoError(s.t, err)
	s.t.Cleanup(func() { conn.Close() })

	store, start := tikvpb.NewTikvClient(conn), s.now()
	header := &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}
	locked, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
		Context: header, PrimaryLock: primary, StartVersion: start, LockTtl: 20_000,
		Mutations: []*kvrpcpb.Mutation{{Key: primary, Value: value}, {Key: secondary, Value: value}},
	})
	require.True(s.t, err == nil && locked.RegionError == nil && len(locked.Errors) == 0, "%v, %v", locked, err)

	return func(keys ...[]byte) {
		committed, err := store.KvCommit(ctx, &kvrpcpb.CommitRequest{Context: header, Keys: keys, StartVersion: start, CommitVersion: s.now()})
		require.True(s.t, err == nil && committed.RegionError == nil && committed.Error == nil, "%v, %v", committed, err)
	}
}

func TestAKeyThatWasLockedAtARangeDeletionIsRestoredOrInAGap(t *testing.T) {
	t.Parallel()
	for _, deleted := range []string{"primary", "secondary"} {
		t.Run(deleted, func(t *testing.T) {
			t.Parallel()
			s, dir := newSite(t, true), t.TempDir()
			s.write(row("k/secondary", "old"))
			f := s.follow(dir, ofPrefix("k/"))
			f.reach(s.now())

			s.commitPrimaryOnly([]byte("k/primary"), []byte("k/secondary"), []byte("new"))
			committed := s.now()
			s.destroy("k/" + deleted)
			f.reach(s.now())
			f.stop()

			_, err := s.restore(dir, RestoreOptions{AtTimestamp: committed, Prefix: []byte("k/s"), ToPrefix: []byte("z/s")})
			if deleted == "secondary" && errors.Is(err, ErrNotRestorable) {
				return
			}
			require.NoError(t, err)
			s.requireRows("z/", []bulk.Row{row("z/secondary", "new")})
		})
	}
}
