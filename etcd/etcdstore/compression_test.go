package etcdstore

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

func long(text string) string { return strings.Repeat(text, etcdrow.LongValue) }

// compressing returns a store whose keyspace has the version for compressed values.
func (r *rig) compressing() *testStore {
	s := r.manual()
	s.mayCompress = func() bool { return true }
	s.takeOver()
	return s
}

func (r *rig) compressedKeys() (keys []string) {
	for _, row := range r.rows(etcdrow.Key) {
		if etcdrow.IsCompressed(row.Value) {
			keys = append(keys, string(row.Key[1:]))
		}
	}
	return keys
}

func TestFormatOfCompressedValues(t *testing.T) {
	const golden = "\x04\x04\x06\x08\x0a" + "\x0a\x00v\x15\x01"
	want := &mvccpb.KeyValue{Key: []byte("k"), Value: []byte("vvvvvvvvvv"), CreateRevision: 2, ModRevision: 3, Version: 4, Lease: 5}
	require.True(t, proto.Equal(want, must(decodeKeyValue(keyRow(want.Key), []byte(golden)))))
	require.ErrorIs(t, errorOf(decodeKeyValue(keyRow(want.Key), []byte(golden[:len(golden)-1]))), errDamaged)
	require.ErrorIs(t, errorOf(decodeKeyValue(keyRow(want.Key), []byte("\x04\x04\x06\x08\x0a\xff\xff\xff\x7f"))), errDamaged)
}

func TestOnlyValuesThatGainAreCompressed(t *testing.T) {
	r := start(t)
	r.manual().put("earlier", long("e"))
	s, random := r.compressing(), make([]byte, 2*etcdrow.LongValue)
	_, _ = rand.Read(random) // it never fails

	values := map[string]string{"long": long("l"), "short": long("s")[1:], "random": string(random)}
	for key, value := range values {
		s.put(key, value)
	}
	s.foldAll()
	require.Equal(t, []string{"long"}, r.compressedKeys())

	must(s.Put(t.Context(), &pb.PutRequest{Key: []byte("earlier"), IgnoreValue: true}))
	s.foldAll()
	require.Equal(t, []string{"earlier", "long"}, r.compressedKeys())
	values["earlier"] = long("e")
	for key, value := range values {
		require.Equal(t, value, string(r.manual().get(key).Value))
	}
}

// A reader of an earlier version must never find such a keyspace readable.
func TestTheVersionOfAKeyspaceNeverFalls(t *testing.T) {
	r := start(t)
	s := r.compressing()
	s.put("k", long("v"))
	s.foldAll()
	requireVersion := func() {
		t.Helper()
		other := r.manual()
		other.put("other", "v")
		require.EqualValues(t, etcdrow.CompressedVersion, other.latest().lastEntry.version)
		require.Equal(t, long("v"), string(other.get("k").Value))
	}

	requireVersion()
	must(Restart(t.Context(), r.kv))
	requireVersion()

	tx := must(r.kv.Begin(t.Context()))
	for _, row := range append(r.rows(etcdrow.Journal), r.rows(etcdrow.Fold)...) {
		require.NoError(t, tx.Delete(row.Key))
	}
	require.NoError(t, tx.Commit(t.Context()))
	_, _, err := Rebuild(t.Context(), r.kv, RebuildOptions{})
	require.NoError(t, err)
	requireVersion()
}

func TestAComparisonLeavesOperationsTheirValues(t *testing.T) {
	s, key := start(t).compressing(), []byte("k")
	revision := s.put("k", long("v"))
	unchanged := &pb.Compare{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
	equal := &pb.Compare{Key: key, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(long("v"))}}

	require.True(t, must(s.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{equal, unchanged}})).Succeeded)
	get := must(s.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: key})}}))
	require.Equal(t, long("v"), string(get.Responses[0].GetResponseRange().Kvs[0].Value))

	keep := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, IgnoreValue: true}}}
	require.True(t, must(s.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{keep}})).Succeeded)
	require.Equal(t, long("v"), string(s.get("k").Value))
}

func TestAForwardedWriteTravelsCompressed(t *testing.T) {
	s := start(t).compressing()
	looksCompressed := string(etcdrow.Compress([]byte(long("x"))))
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{putOp("c", long("c"))}}}}
	txn := &pb.TxnRequest{
		Success: []*pb.RequestOp{putOp("a", long("a")), putOp("empty", ""), putOp("b", looksCompressed), nested},
		Failure: []*pb.RequestOp{putOp("a", long("f"))},
	}
	original := proto.Clone(txn)
	sent, compressed := s.withBlocksAsValues(txn)
	require.True(t, proto.Equal(original, txn), "the request may be sent again, on another route")
	require.Less(t, proto.Size(sent), etcdrow.LongValue)

	serve := forwardedMethods[sequencerpb.Method_TXN]
	call := &sequencerpb.Call{Request: must(proto.Marshal(sent)), CompressedPuts: compressed}
	must(serve(s.Store, t.Context(), call))
	for key, value := range map[string]string{"a": long("a"), "empty": "", "b": looksCompressed, "c": long("c")} {
		require.Equal(t, value, string(s.get(key).Value))
	}

	call.CompressedPuts = []uint32{1, 9}
	require.ErrorIs(t, errorOf(serve(s.Store, t.Context(), call)), errUnknownCall)
}

// Values that compress very well must not let one write, or one page of events, take any amount of memory.
func TestLimitsCountPlainBytes(t *testing.T) {
	s := start(t).compressing()
	require.ErrorIs(t, errorOf(s.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, MaxValue+1)})), errLargeValue)

	value := string(bytes.Repeat([]byte{0}, eventBytes))
	txn := new(pb.TxnRequest)
	for key := range byte(maxWriteBytes/eventBytes + 1) {
		txn.Success = append(txn.Success, putOp(string('A'+key), value))
	}
	require.ErrorIs(t, errorOf(s.Txn(t.Context(), txn)), errTooManyChanges)

	first := s.put("k", value)
	s.put("k", value)
	require.Less(t, s.latest().size, eventBytes/100)
	events, next, err := s.Events(t.Context(), first)
	require.NoError(t, err)
	require.Len(t, events, 1)
	require.Equal(t, first+1, next)
}

// The blocks of two similar values sometimes differ a lot, so the test adds up many entries.
func TestAnEntryHasLittleMoreOfAPreviousValueThanItsDifference(t *testing.T) {
	row := func(value []byte) []byte {
		return encodeKeyValue(&mvccpb.KeyValue{Value: value}, etcdrow.CompressedVersion)
	}

	alone, withPrevious := 0, 0
	for range 200 {
		var value []byte
		for range 200 {
			value = append(value, `"name":{"uid":"`+rand.Text()+`"},`...)
		}
		c := &change{row: keyRow([]byte("k")), value: row(value), revision: 2}
		require.True(t, etcdrow.IsCompressed(c.value))
		e := &entry{changes: []*change{c}, version: etcdrow.CompressedVersion}
		alone += len(e.encode())

		copy(value[len(value)/2:], rand.Text())
		c.previous = row(value)
		withPrevious += len(e.encode())
	}
	require.Less(t, withPrevious, alone+alone/5)
}

func TestARebuildDropsARowWhoseBlockIsInvalid(t *testing.T) {
	r := start(t)
	s := r.compressing()
	s.put("k", long("v"))
	s.foldAll()

	invalid := client.Pair{Key: keyRow([]byte("invalid")), Value: append(r.rows(etcdrow.Key)[0].Value, long("x")...)}
	r.putRows([]client.Pair{invalid})
	require.Equal(t, [][]byte{invalid.Key}, r.rebuild(RebuildOptions{}).DroppedRows)
	require.Equal(t, long("v"), string(r.manual().get("k").Value))
}
