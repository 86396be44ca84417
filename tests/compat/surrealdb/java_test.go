package surrealdb

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
)

// client-java uses the id 0 without loading a keyspace. It requires stores of version 6.1, and
// begins with a get.
func TestDefaultKeyspaceJavaFirst(t *testing.T) {
	ctx, client := connect(t)
	client.version = kvrpcpb.APIVersion_V2
	stores, err := client.scheduler.GetAllStores(ctx, &pdpb.GetAllStoresRequest{Header: client.header})
	check(t, err)
	for _, store := range stores.Stores {
		version := make([]int, 2)
		_, err := fmt.Sscanf(strings.TrimPrefix(store.Version, "v"), "%d.%d", &version[0], &version[1])
		if check(t, err); slices.Compare(version, []int{6, 1}) < 0 {
			t.Fatalf("store %d has version %s", store.Id, store.Version)
		}
	}
	c := raw{t, ctx, client}
	a, b, z := pair{rawKeys.start + "a", "1"}, pair{rawKeys.start + "b", "2"}, pair{rawKeys.start + "z", "3"}
	samePairs(t, c.get(rawKeys.start))
	c.batchPut([]uint64{0}, a, b)
	c.put(z, 3600)
	life := send(c, z.key, func(r *region) (*kvrpcpb.RawGetKeyTTLResponse, error) {
		return r.RawGetKeyTTL(ctx, &kvrpcpb.RawGetKeyTTLRequest{Context: r.context, Key: []byte(z.key)})
	})
	if life.Ttl == 0 || life.Ttl > 3600 {
		t.Errorf("the time to live: %v", life)
	}
	b.value = "swapped"
	send(c, b.key, func(r *region) (*kvrpcpb.RawCASResponse, error) {
		return r.RawCompareAndSwap(ctx, &kvrpcpb.RawCASRequest{Context: r.context, Key: []byte(b.key), PreviousValue: []byte("2"), Value: []byte(b.value)})
	})

	// Its split says that the keys are raw, and yet it decodes the bounds.
	parts := send(c, b.key, func(r *region) (*kvrpcpb.SplitRegionResponse, error) {
		answer, err := r.SplitRegion(ctx, &kvrpcpb.SplitRegionRequest{Context: r.context, SplitKeys: [][]byte{[]byte(b.key)}, IsRawKv: true})
		if e := answer.GetRegionError(); e != nil {
			e.ServerIsBusy = nil // client-java retries it
		}
		return answer, err
	}).Regions
	if len(parts) != 2 || !slices.Equal(parts[0].EndKey, encode(b.key)) {
		t.Fatalf("the split has made %v", parts)
	}
	samePairs(t, c.scan(rawKeys, 10), a, b, z)
	c.deleteRange(span{b.key, rawKeys.end})
	samePairs(t, c.scan(rawKeys, 10), a)

	// Its transactional scans have no upper bound, not even the end of the keyspace.
	row := pair{txnKeys.start + "a", "1"}
	check(t, beginPlain(ctx, t, client, row.key, row.value).commit(ctx))
	now := beginPlain(ctx, t, client).start
	samePairs(t, pairsOf(send(c, row.key, func(r *region) (*kvrpcpb.ScanResponse, error) {
		return r.KvScan(ctx, &kvrpcpb.ScanRequest{Context: r.context, StartKey: []byte(txnKeys.start), Version: now, Limit: 10240})
	}).Pairs), row)
}
