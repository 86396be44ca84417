package server_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// numbered returns the keys from first on, each followed by the value.
func numbered(first, n int, value string) (keysAndValues []string) {
	for i := range n {
		keysAndValues = append(keysAndValues, fmt.Sprintf("%05d", first+i), value)
	}
	return keysAndValues
}

// client-rust passes its caller's limit on, and callers who want all rows pass the largest one.
// Short rows take far more memory than they have bytes, so their number counts too.
func TestScansTakeAnyLimit(t *testing.T) {
	const part = 6000
	call := unaryDoor(start(t, func(o *server.Options) {
		limits := request.DefaultLimits()
		limits.AnswerBytes = 512 << 10
		o.Raw = raw.New(o.Backend, raw.Options{Limits: limits})
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), Limits: limits})
	}))
	add := func(i int) {
		rows := numbered(i*part, part, "v")
		write(t, call, ms(uint64(1+2*i)), ms(uint64(2+2*i)), rows...)
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(100), rows...)).Errors)
		require.Empty(t, ask[kvrpcpb.RawBatchPutResponse](t, call, &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: pairs(rows...)}).Error)
	}
	scan := &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(50), Limit: math.MaxUint32}
	locks := &kvrpcpb.ScanLockRequest{Context: kctx(), MaxVersion: ms(100), Limit: math.MaxUint32}
	rawScan := &kvrpcpb.RawScanRequest{Context: kctx(), Limit: math.MaxUint32}
	batchScan := &kvrpcpb.RawBatchScanRequest{Context: kctx(), EachLimit: math.MaxUint32, Ranges: []*kvrpcpb.KeyRange{{}}}

	add(0)
	add(1)
	require.Equal(t, 2*part, len(ask[kvrpcpb.ScanResponse](t, call, scan).Pairs))
	require.Equal(t, 2*part, len(ask[kvrpcpb.ScanLockResponse](t, call, locks).Locks))
	require.Equal(t, 2*part, len(ask[kvrpcpb.RawScanResponse](t, call, rawScan).Kvs))
	require.Equal(t, 2*part, len(ask[kvrpcpb.RawBatchScanResponse](t, call, batchScan).Kvs))

	add(2)
	require.Contains(t, ask[kvrpcpb.ScanResponse](t, call, scan).Error.GetAbort(), "answer is larger")
	require.Contains(t, ask[kvrpcpb.ScanLockResponse](t, call, locks).Error.GetAbort(), "answer is larger")
	for _, req := range []any{rawScan, batchScan} {
		response := emptyResponse(req)
		call(t, req, response)
		require.Contains(t, regionErrorOf(response).GetMessage(), "answer is larger")
	}
}

// A locked row carries the primary key, which may be much longer than its own.
func TestPrimaryKeysCountInAnAnswer(t *testing.T) {
	call := unaryDoor(start(t, func(o *server.Options) {
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), AnswerBytes: 100 << 10})
	}))
	locks := prewrite(ms(1), numbered(0, 100, "v")...)
	locks.PrimaryLock = make([]byte, 2<<10)
	require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, locks).Errors)
	got := ask[kvrpcpb.ScanResponse](t, call, &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(2), Limit: 100})
	require.Contains(t, got.Error.GetAbort(), "answer is larger")
}

// client-go cannot be told to ask for fewer rows, and takes a short answer for the end of the region.
func TestLargeAnswersForClientGo(t *testing.T) {
	eachDoor(t, func(o *server.Options) {
		limits := request.DefaultLimits()
		limits.AnswerBytes = 2 << 20
		o.Room = server.NewRoom(4 << 20)
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), Limits: limits, Room: o.Room, AnswerBytes: 10 << 20})
	}, func(t *testing.T, call caller) {
		for i := range 3 {
			write(t, call, ms(1), ms(2), numbered(128*i, 128, string(make([]byte, 32<<10)))...)
		}
		clientGo := kctx()
		clientGo.MaxExecutionDurationMs = 60_000
		scan := func(c *kvrpcpb.Context, limit uint32) (got *kvrpcpb.ScanResponse) {
			wait.Until(t, "the scan is admitted", func() bool { // gRPC may not have released the previous answer
				got = new(kvrpcpb.ScanResponse)
				call(t, &kvrpcpb.ScanRequest{Context: c, Version: ms(3), Limit: limit}, got)
				return got.RegionError == nil
			})
			return got
		}
		require.Equal(t, 256, len(scan(clientGo, 256).Pairs), "one answer may be larger than the room")

		refused := scan(clientGo, 384)
		require.Len(t, refused.Pairs, 1, "only the error")
		for _, text := range []string{"batch size of 384", "SetScanBatchSize", "storage.memory-limit"} {
			require.Contains(t, refused.Error.GetAbort(), text)
		}
		require.Contains(t, scan(kctx(), 256).Error.GetAbort(), "answer is larger", "other clients limit the size of a message")
	})
}

// An answer that is larger than the room leaves a quarter of it to others, also until it is read.
func TestUnreadAnswerLeavesRoom(t *testing.T) {
	room := server.NewRoom(8 << 20)
	r := start(t, func(o *server.Options) {
		o.Room = room
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), Room: room})
	})
	call := unaryDoor(r)
	for i := range 16 {
		write(t, call, ms(1), ms(2), numbered(2*i, 2, string(make([]byte, 3<<18)))...)
	}
	scan := func(limit uint32) *kvrpcpb.ScanRequest {
		return &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(3), Limit: limit}
	}
	l := r.open(t)
	id := l.send(wrap(t, scan(32)))
	_, err := l.Header() // the answer is encoded
	require.NoError(t, err)
	wait.Until(t, "the scan returns both pairs", func() bool {
		got := new(kvrpcpb.ScanResponse)
		call(t, scan(2), got)
		return len(got.Pairs) == 2
	})
	second := new(kvrpcpb.ScanResponse)
	call(t, scan(32), second)
	require.NotNil(t, second.RegionError.GetServerIsBusy(), "only one answer may exceed the room")
	require.Equal(t, 32, len(l.collect(1)[id].GetScan().GetPairs()))
	wait.Until(t, "the response's memory is released", func() bool { return room.Bytes() == 0 })
}

// client-go sends such a scan to the first region, and would repeat it after any region error.
func TestReverseScanFromTheEndNeedsTheLastRegion(t *testing.T) {
	r := start(t, nil)
	call := unaryDoor(r)
	scan := &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(1), Limit: 1, Reverse: true}
	rawScan := &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 1, Reverse: true}

	last := local.WholeRange(regionID, peerID, storeID)
	last.StartKey = mvcc.EncodeKey([]byte("m"))
	r.local.Change(last, 1)
	require.Nil(t, ask[kvrpcpb.ScanResponse](t, call, scan).Error)
	ask[kvrpcpb.RawScanResponse](t, call, rawScan)

	first := local.WholeRange(regionID, peerID, storeID)
	first.EndKey = last.StartKey
	r.local.Change(first, 1)
	require.Contains(t, ask[kvrpcpb.ScanResponse](t, call, scan).Error.GetAbort(), "reverse scan has no upper bound")
	var refused kvrpcpb.RawScanResponse
	call(t, rawScan, &refused)
	require.NotNil(t, refused.RegionError.GetRaftEntryTooLarge(), "the region error that no client repeats")
	require.Contains(t, refused.RegionError.Message, "reverse scan has no upper bound")
}

func TestATruncatedHistoryIsMarked(t *testing.T) {
	call := unaryDoor(start(t, func(o *server.Options) {
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), AnswerBytes: 60})
	}))
	for i, truncated := range []bool{false, false, true} { // a version counts 32 bytes and its value
		put := prewrite(ms(1)+uint64(2*i), numbered(0, 1, "v")...)
		key := put.Mutations[0].Key
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, put).Errors)
		end := &kvrpcpb.CommitRequest{Context: kctx(), Keys: [][]byte{key}, StartVersion: put.StartVersion, CommitVersion: put.StartVersion + 1}
		require.Nil(t, ask[kvrpcpb.CommitResponse](t, call, end).Error)

		got := ask[kvrpcpb.MvccGetByKeyResponse](t, call, &kvrpcpb.MvccGetByKeyRequest{Context: kctx(), Key: key})
		require.Len(t, got.Info.Writes, min(i+1, 2))
		require.Equal(t, truncated, extpb.MvccGetByKeyResponse(got).PageFull())
	}
}
