package server_test

import (
	"context"
	"fmt"
	"hash/crc64"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func pairs(keysAndValues ...string) []*kvrpcpb.KvPair {
	var out []*kvrpcpb.KvPair
	for i := 0; i < len(keysAndValues); i += 2 {
		out = append(out, &kvrpcpb.KvPair{Key: []byte(keysAndValues[i]), Value: []byte(keysAndValues[i+1])})
	}
	return out
}

func keys(ks ...string) (out [][]byte) {
	for _, k := range ks {
		out = append(out, []byte(k))
	}
	return out
}

// caller sends a request through one of the two doors.
type caller func(t *testing.T, request, response any)

func unaryDoor(r *rig) caller {
	return func(t *testing.T, request, response any) {
		t.Helper()
		name := methodOf(request).Name
		out := reflect.ValueOf(r.TikvClient).MethodByName(name).Call([]reflect.Value{reflect.ValueOf(t.Context()), reflect.ValueOf(request)})
		if err, _ := out[1].Interface().(error); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		reflect.ValueOf(response).Elem().Set(out[0].Elem())
	}
}

func streamDoor(l *lane) caller {
	return func(t *testing.T, request, response any) {
		t.Helper()
		answered := l.call(wrap(t, request))
		inner := reflect.ValueOf(answered.Cmd).Elem().Field(0)
		reflect.ValueOf(response).Elem().Set(inner.Elem())
	}
}

// wrap makes a request a command of a stream.
func wrap(t *testing.T, request any) *tikvpb.BatchCommandsRequest_Request {
	t.Helper()
	for _, w := range (*tikvpb.BatchCommandsRequest_Request)(nil).XXX_OneofWrappers() {
		v := reflect.New(reflect.TypeOf(w).Elem())
		if v.Elem().Field(0).Type() == reflect.TypeOf(request) {
			v.Elem().Field(0).Set(reflect.ValueOf(request))
			r := new(tikvpb.BatchCommandsRequest_Request)
			reflect.ValueOf(r).Elem().FieldByName("Cmd").Set(v)
			return r
		}
	}
	t.Fatalf("%T does not travel in streams", request)
	return nil
}

// Every raw command does the same through both doors.
func TestRawCommands(t *testing.T) {
	for _, door := range []string{"unary", "stream"} {
		t.Run(door, func(t *testing.T) {
			r := start(t, nil)
			call := unaryDoor(r)
			if door == "stream" {
				call = streamDoor(r.open(t))
			}
			testRawCommands(t, call)
		})
	}
}

func testRawCommands(t *testing.T, call caller) {
	var put kvrpcpb.RawPutResponse
	for _, p := range pairs("a", "1", "b", "", "c", "3") {
		call(t, &kvrpcpb.RawPutRequest{Context: kctx(), Key: p.Key, Value: p.Value}, &put)
		require.Empty(t, put.Error)
		require.Nil(t, put.RegionError)
	}
	var batchPut kvrpcpb.RawBatchPutResponse
	call(t, &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: pairs("d", "4", "e", "5"), Ttls: []uint64{0, 100}, ForCas: true, Cf: "default"}, &batchPut)
	require.Empty(t, batchPut.Error)
	call(t, &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: pairs("d", "4", "e", "5"), Ttls: []uint64{0, 100, 200}}, &batchPut)
	require.Contains(t, batchPut.Error, "one TTL")

	get := func(key string) (value string, found bool) {
		var resp kvrpcpb.RawGetResponse
		call(t, &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte(key)}, &resp)
		require.Nil(t, resp.RegionError)
		require.Empty(t, resp.Error)
		return string(resp.Value), !resp.NotFound
	}
	value, found := get("a")
	require.True(t, found)
	require.Equal(t, "1", value)
	value, found = get("b")
	require.True(t, found, "an empty value is a value")
	require.Empty(t, value)
	_, found = get("x")
	require.False(t, found)

	var batchGet kvrpcpb.RawBatchGetResponse
	call(t, &kvrpcpb.RawBatchGetRequest{Context: kctx(), Keys: keys("e", "x", "a")}, &batchGet)
	requirePairs(t, pairs("e", "5", "a", "1"), batchGet.Pairs)

	var scan kvrpcpb.RawScanResponse
	call(t, &kvrpcpb.RawScanRequest{Context: kctx(), StartKey: []byte("b"), EndKey: []byte("e"), Limit: 10}, &scan)
	requirePairs(t, pairs("b", "", "c", "3", "d", "4"), scan.Kvs)
	call(t, &kvrpcpb.RawScanRequest{Context: kctx(), StartKey: []byte("e"), EndKey: []byte("b"), Limit: 2, Reverse: true, KeyOnly: true}, &scan)
	requirePairs(t, pairs("d", "", "c", ""), scan.Kvs)

	var batchScan kvrpcpb.RawBatchScanResponse
	call(t, &kvrpcpb.RawBatchScanRequest{Context: kctx(), EachLimit: 2, Ranges: []*kvrpcpb.KeyRange{
		{StartKey: []byte("a")}, {StartKey: []byte("b"), EndKey: []byte("c")}, {StartKey: []byte("d")},
	}}, &batchScan)
	requirePairs(t, pairs("a", "1", "b", "", "d", "4", "e", "5"), batchScan.Kvs)

	var del kvrpcpb.RawDeleteResponse
	call(t, &kvrpcpb.RawDeleteRequest{Context: kctx(), Key: []byte("a"), ForCas: true}, &del)
	require.Empty(t, del.Error)
	call(t, &kvrpcpb.RawDeleteRequest{Context: kctx(), Key: []byte("a")}, &del)
	require.Empty(t, del.Error)
	_, found = get("a")
	require.False(t, found)

	var batchDelete kvrpcpb.RawBatchDeleteResponse
	call(t, &kvrpcpb.RawBatchDeleteRequest{Context: kctx(), Keys: keys("b", "b")}, &batchDelete)
	require.Empty(t, batchDelete.Error)
	_, found = get("b")
	require.False(t, found)

	var deleteRange kvrpcpb.RawDeleteRangeResponse
	call(t, &kvrpcpb.RawDeleteRangeRequest{Context: kctx(), StartKey: []byte("c"), EndKey: []byte("e")}, &deleteRange)
	require.Empty(t, deleteRange.Error)
	call(t, &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 10}, &scan)
	requirePairs(t, pairs("e", "5"), scan.Kvs)
}

func requirePairs(t *testing.T, want, got []*kvrpcpb.KvPair) {
	t.Helper()
	require.Len(t, got, len(want))
	for i := range want {
		require.Equal(t, string(want[i].Key), string(got[i].Key))
		require.Equal(t, string(want[i].Value), string(got[i].Value))
		require.Nil(t, got[i].Error)
	}
}

// The commands that clients send only by themselves.
func TestUnaryOnlyCommands(t *testing.T) {
	r, ctx := start(t, nil), t.Context()
	swap := func(value string, previous *string) *kvrpcpb.RawCASResponse {
		req := &kvrpcpb.RawCASRequest{Context: kctx(), Key: []byte("k"), Value: []byte(value), PreviousNotExist: previous == nil}
		if previous != nil {
			req.PreviousValue = []byte(*previous)
		}
		resp, err := r.RawCompareAndSwap(ctx, req)
		require.NoError(t, err)
		require.Empty(t, resp.Error)
		require.Nil(t, resp.RegionError)
		return resp
	}
	one, two := "1", "2"
	require.True(t, swap("1", nil).Succeed)
	again := swap("1", nil)
	require.False(t, again.Succeed)
	require.False(t, again.PreviousNotExist)
	require.Equal(t, "1", string(again.PreviousValue))
	require.False(t, swap("3", &two).Succeed)
	require.True(t, swap("2", &one).Succeed)
	remove := &kvrpcpb.RawCASRequest{Context: kctx(), Key: []byte("d"), PreviousValue: []byte("v")}
	remove.XXX_unrecognized = []byte{8 << 3, 1} // delete, as newer clients send it
	for _, c := range []struct{ value, left string }{{"other", "other"}, {"v", ""}} {
		_, err := r.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: kctx(), Key: remove.Key, Value: []byte(c.value)})
		require.NoError(t, err)
		swapped, err := r.RawCompareAndSwap(ctx, remove)
		require.NoError(t, err)
		require.Equal(t, c.left == "", swapped.Succeed)
		require.Equal(t, c.value, string(swapped.PreviousValue))
		got, err := r.RawGet(ctx, &kvrpcpb.RawGetRequest{Context: kctx(), Key: remove.Key})
		require.NoError(t, err)
		require.Equal(t, c.left, string(got.Value))
		require.Equal(t, c.left == "", got.NotFound)
	}

	_, err := r.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("t"), Value: []byte("v"), Ttl: 1000})
	require.NoError(t, err)
	for key, c := range map[string]struct {
		missing bool
		ttl     uint64
	}{"t": {ttl: 1000}, "k": {}, "x": {missing: true}} {
		resp, err := r.RawGetKeyTTL(ctx, &kvrpcpb.RawGetKeyTTLRequest{Context: kctx(), Key: []byte(key)})
		require.NoError(t, err)
		require.Equal(t, c.missing, resp.NotFound)
		require.InDelta(t, c.ttl, resp.Ttl, 5)
	}

	req := &kvrpcpb.RawScanRequest{Context: kctx(), StartKey: []byte("k"), Limit: 10}
	scan, err := r.RawScan(ctx, req)
	require.NoError(t, err)
	require.Empty(t, scan.XXX_unrecognized, "other clients get TiKV's answer")
	extpb.RawScanRequest(req).AddTTLsWanted(true)
	scan, err = r.RawScan(ctx, req)
	require.NoError(t, err)
	seconds, _, ok := extpb.TTLs(scan)
	require.True(t, ok)
	require.InDeltaSlice(t, []uint64{0, 1000}, seconds, 100)

	sum, err := r.RawChecksum(ctx, &kvrpcpb.RawChecksumRequest{Context: kctx(), Ranges: []*kvrpcpb.KeyRange{{}}})
	require.NoError(t, err)
	table := crc64.MakeTable(crc64.ECMA)
	require.Equal(t, crc64.Checksum([]byte("k2"), table)^crc64.Checksum([]byte("tv"), table), sum.Checksum)
	require.EqualValues(t, 2, sum.TotalKvs)
	require.EqualValues(t, 4, sum.TotalBytes)
	sum, err = r.RawChecksum(ctx, &kvrpcpb.RawChecksumRequest{Context: kctx(), Algorithm: 9})
	require.NoError(t, err)
	require.Contains(t, sum.Error, "not offered")

	feedback, err := r.GetHealthFeedback(ctx, &kvrpcpb.GetHealthFeedbackRequest{})
	require.NoError(t, err)
	require.EqualValues(t, storeID, feedback.HealthFeedback.StoreId)
	require.NotZero(t, feedback.HealthFeedback.FeedbackSeqNo)
	require.EqualValues(t, 1, feedback.HealthFeedback.SlowScore)
}

// Requests that are wrong in themselves get a text the user can read, and where
// the response has no place for one, an error that no client tries again.
func TestBadRequests(t *testing.T) {
	limits := request.DefaultLimits()
	long := make([]byte, limits.KeyBytes+1)
	for _, door := range []string{"unary", "stream"} {
		r := start(t, nil)
		call := unaryDoor(r)
		if door == "stream" {
			call = streamDoor(r.open(t))
		}
		for name, request := range map[string]any{
			"get empty key":       &kvrpcpb.RawGetRequest{Context: kctx()},
			"get long key":        &kvrpcpb.RawGetRequest{Context: kctx(), Key: long},
			"get family":          &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k"), Cf: "lock"},
			"put empty key":       &kvrpcpb.RawPutRequest{Context: kctx(), Value: []byte("v")},
			"put long key":        &kvrpcpb.RawPutRequest{Context: kctx(), Key: long},
			"put long value":      &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Value: make([]byte, limits.ValueBytes+1)},
			"put ttl":             &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Ttl: 1 << 62},
			"put family":          &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Cf: strings.Repeat("x", 1000)},
			"put for cas":         &kvrpcpb.RawPutRequest{Context: kctx(), ForCas: true},
			"delete empty key":    &kvrpcpb.RawDeleteRequest{Context: kctx()},
			"batch put empty key": &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: pairs("a", "1", "", "2")},
			"batch put many":      &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: make([]*kvrpcpb.KvPair, 0, 1), Ttls: []uint64{1, 2}},
			"batch delete":        &kvrpcpb.RawBatchDeleteRequest{Context: kctx(), Keys: keys("a", "")},
			"batch get":           &kvrpcpb.RawBatchGetRequest{Context: kctx(), Keys: keys("a", "")},
			"scan family":         &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 1, Cf: "write"},
			"batch scan family":   &kvrpcpb.RawBatchScanRequest{Context: kctx(), Cf: "write", Ranges: []*kvrpcpb.KeyRange{{}}},
			"delete range family": &kvrpcpb.RawDeleteRangeRequest{Context: kctx(), Cf: "x"},
			"api version":         &kvrpcpb.RawGetRequest{Context: &kvrpcpb.Context{ApiVersion: kvrpcpb.APIVersion_V2}, Key: []byte("k")},
			"keyspace":            &kvrpcpb.RawGetRequest{Context: &kvrpcpb.Context{XXX_unrecognized: []byte{0xb2, 2, 0}}, Key: []byte("k")}, // field 38
		} {
			response := emptyResponse(request)
			call(t, request, response)
			text, regionError := textOf(response), regionErrorOf(response)
			if text == "" {
				require.NotNil(t, regionError, "%s %s", door, name)
				require.NotNil(t, regionError.RaftEntryTooLarge, "%s %s", door, name)
				text = regionError.Message
			} else {
				require.Nil(t, regionError, "%s %s", door, name)
			}
			require.NotEmpty(t, text, "%s %s", door, name)
			require.Less(t, len(text), 200, "%s %s", door, name)
		}
		var scan kvrpcpb.RawScanResponse
		call(t, &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 100}, &scan)
		require.Empty(t, scan.Kvs, "nothing of it was stored")
	}
}

func emptyResponse(request any) any {
	return reflect.New(methodOf(request).Type.Out(0).Elem()).Interface()
}

// methodOf returns the unary method that takes a request.
func methodOf(request any) reflect.Method {
	service := reflect.TypeFor[tikvpb.TikvServer]()
	for i := range service.NumMethod() {
		if m := service.Method(i); m.Type.NumIn() == 2 && m.Type.In(1) == reflect.TypeOf(request) {
			return m
		}
	}
	panic(fmt.Sprintf("no method takes %T", request))
}

func textOf(response any) string {
	if r, ok := response.(interface{ GetError() string }); ok {
		return r.GetError()
	}
	return ""
}

func regionErrorOf(response any) *errorpb.Error {
	return response.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
}

// What the context says about replicas reaches the store.
func TestContextSaysWhoMayRead(t *testing.T) {
	var asked []region.Ref
	r := start(t, func(o *server.Options) { o.Backend = &watched{Backend: o.Backend, asked: &asked} })
	for _, want := range []region.Ref{{}, {Replica: true}, {Stale: true}} {
		asked = nil
		c := kctx()
		c.ReplicaRead, c.StaleRead = want.Replica, want.Stale
		_, err := r.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: c, Key: []byte("k")})
		require.NoError(t, err)
		require.Len(t, asked, 1)
		require.Equal(t, want.Replica, asked[0].Replica)
		require.Equal(t, want.Stale, asked[0].Stale)
	}
}

// watched notes for whom views are taken.
type watched struct {
	backend.Backend
	asked *[]region.Ref
	mu    sync.Mutex // the commands of a frame are served concurrently
}

func (w *watched) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	w.mu.Lock()
	*w.asked = append(*w.asked, ref)
	w.mu.Unlock()
	return w.Backend.Snapshot(ctx, ref, o)
}
