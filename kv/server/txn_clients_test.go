package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
)

// client-rust looks for errors in the pairs only. Without one there, it takes a refused
// read for an empty result.
func TestRefusedReadsHaveTheirErrorInAPair(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		unsupported := kctx()
		unsupported.IsolationLevel = 9
		scan := ask[kvrpcpb.ScanResponse](t, call, &kvrpcpb.ScanRequest{Context: unsupported, Limit: 1})
		require.NotNil(t, scan.Error)
		require.Equal(t, []*kvrpcpb.KvPair{{Error: scan.Error}}, scan.Pairs)
		batch := ask[kvrpcpb.BatchGetResponse](t, call, &kvrpcpb.BatchGetRequest{Context: kctx(), Keys: keys("a", "")})
		require.NotNil(t, batch.Error)
		require.Equal(t, []*kvrpcpb.KvPair{{Error: batch.Error}}, batch.Pairs)

		elsewhere := new(kvrpcpb.ScanResponse)
		call(t, &kvrpcpb.ScanRequest{Limit: 1}, elsewhere)
		require.NotNil(t, elsewhere.RegionError)
		require.Empty(t, elsewhere.Pairs, "that client would not retry a region error beside a key error")
	})
}
