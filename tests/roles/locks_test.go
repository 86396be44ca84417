package roles

import (
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// To end a lock that is not a primary lock, a store is a client of the scheduler and of the stores,
// with its own certificate.
func TestAStoreEndsLocksThatNameEachOther(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ctx, user := c.context(), c.As("client")
	router, kv := user.Router(), user.KV(client.Options{})

	now, err := kv.Now(ctx)
	require.NoError(t, err)
	start := uint64(now) - uint64(time.Minute.Milliseconds())<<18 // so the locks have expired
	for key, primary := range map[string]string{"a": "z", "z": "a"} {
		router.AtLeader(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
			answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
				Context: to, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key)}}, PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 100,
			})
			return failure(err, answer.GetRegionError(), answer.GetErrors()...)
		})
	}
	router.AtLeader("z", func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
		answer, err := store.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{
			Context: to, PrimaryKey: []byte("z"), LockTs: start, CurrentTs: uint64(now), VerifyIsPrimary: true,
		})
		return failure(err, answer.GetRegionError(), answer.GetError())
	})
	for l, err := range kv.Locks(ctx, nil, nil, now) {
		require.NoError(t, err)
		t.Errorf("key %s is still locked", l.Key)
	}
	require.Zero(t, keys(t, kv, "", ""))
}

// The store resolves with its own certificate, in both kinds of keyspaces, for a user who may read.
func (c *shared) aStoreEndsAnAsyncCommitForAReader(t *testing.T) {
	ctx := c.context()
	v2, _, err := keyspaceadmin.New(c.api).Create(ctx, keyspaceadmin.CreateRequest{Name: "v2", Kind: "both"})
	require.NoError(t, err)
	_, _, err = c.access.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "writer", Right: "write", Keyspace: "v2"}, {User: "reader", Right: "read", Keyspace: "v2"},
	}})
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)

	writer, reader := c.As("writer").Router(), c.As("reader").Router()
	for version, prefix := range map[kvrpcpb.APIVersion]string{
		kvrpcpb.APIVersion_V1: prefix,
		kvrpcpb.APIVersion_V2: string([]byte{'x', 0, 0, byte(v2.ID)}),
	} {
		start, primary, secondary := c.ago(time.Minute), []byte(prefix+"t1"), []byte(prefix+"t2")
		var commit uint64
		writer.AtLeader(string(primary), func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
			to.ApiVersion = version
			answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
				Context: to, Mutations: []*kvrpcpb.Mutation{{Key: primary}, {Key: secondary}}, PrimaryLock: primary,
				StartVersion: start, LockTtl: 100, UseAsyncCommit: true, Secondaries: [][]byte{secondary},
			})
			commit = answer.GetMinCommitTs()
			return failure(err, answer.GetRegionError(), answer.GetErrors()...)
		})
		require.NotZero(t, commit)

		var status *kvrpcpb.CheckTxnStatusResponse
		reader.AtLeader(string(primary), func(store tikvpb.TikvClient, to *kvrpcpb.Context) (err error) {
			to.ApiVersion = version
			status, err = store.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{Context: to, PrimaryKey: primary, LockTs: start, CurrentTs: c.now})
			if status.GetLockTtl() != 0 {
				return errors.New("the lock remains")
			}
			return failure(err, status.GetRegionError(), status.GetError())
		})
		require.Equal(t, commit, status.CommitVersion, version)
	}
}

// failure joins the errors of a call and of its response.
func failure(err error, region *errorpb.Error, keys ...*kvrpcpb.KeyError) error {
	if region != nil {
		err = errors.Join(err, errors.New(region.String()))
	}
	for _, key := range keys {
		if key != nil {
			err = errors.Join(err, errors.New(key.String()))
		}
	}
	return err
}
