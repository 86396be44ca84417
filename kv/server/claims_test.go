package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/claimpb"
)

func TestOnlyAPossibleWriteEndsASuspendedClaim(t *testing.T) {
	r, ctx := start(t, nil), t.Context()
	recall := func() claimpb.Outcome {
		a, err := claimpb.NewClaimsClient(r.conn).Claim(ctx, &claimpb.ClaimRequest{
			ClusterId: cluster, StoreId: storeID, Id: 1, Run: 1, Ranges: []*claimpb.Range{{Start: []byte("a")}},
		})
		require.NoError(t, err)
		return a.Outcome
	}
	require.Equal(t, claimpb.Outcome_GRANTED, recall())

	misdirected := kctx()
	misdirected.RegionId++
	put, err := r.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: misdirected, Key: []byte("k")})
	require.NoError(t, err)
	require.NotNil(t, put.RegionError)
	require.Equal(t, claimpb.Outcome_GRANTED, recall())

	_, err = r.KvDeleteRange(ctx, &kvrpcpb.DeleteRangeRequest{Context: kctx(), StartKey: []byte("k"), NotifyOnly: true})
	require.NoError(t, err)
	require.Equal(t, claimpb.Outcome_GRANTED, recall())

	_, err = r.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k")})
	require.NoError(t, err)
	require.Equal(t, claimpb.Outcome_ENDED, recall())
}
