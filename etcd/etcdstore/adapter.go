package etcdstore

import (
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	etcdlease "go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// etcdKV and etcdLessor present an evaluation to etcd's package txn. The embedded interfaces are nil,
// and stand for the methods that it does not call.
type (
	etcdKV struct {
		mvcc.KV
		e *evaluation
	}
	etcdLessor struct {
		etcdlease.Lessor
		e *evaluation
	}
)

func (kv etcdKV) Read(mvcc.ReadTxMode, *traceutil.Trace) mvcc.TxnRead { return kv.e }
func (kv etcdKV) Write(*traceutil.Trace) mvcc.TxnWrite                { return kv.e }

// The evaluator asks only whether a lease exists, and whether there are changes.
var (
	someLease   = new(etcdlease.Lease)
	someChanges = []*mvccpb.KeyValue{{}}
)

func (l etcdLessor) Lookup(id etcdlease.LeaseID) *etcdlease.Lease {
	if l.e.lease(int64(id)).live() {
		return someLease
	}
	return nil
}

// The following methods, Range and DeleteRange implement mvcc.TxnWrite.

func (e *evaluation) FirstRev() int64 { return e.state.compacted }
func (e *evaluation) Rev() int64      { return e.began }
func (e *evaluation) End()            {}

func (e *evaluation) Changes() []*mvccpb.KeyValue {
	if e.state.revision > e.began {
		return someChanges
	}
	return nil
}

func (e *evaluation) Put(key, value []byte, lease etcdlease.LeaseID) (revision int64) {
	if len(key) > MaxKey {
		check(errLongKey)
	}
	revision = e.began + 1
	kv := storedKey{KeyValue: &mvccpb.KeyValue{Value: value, CreateRevision: revision, ModRevision: revision, Version: 1, Lease: int64(lease)}}
	length := len(value)
	if e.batch.version >= etcdrow.CompressedVersion {
		if block := e.blocks.of(value); block != nil {
			kv.Value, kv.compressed, length = block, true, etcdrow.PlainLength(block)
		}
	} else if e.blocks != nil { // the keyspace was replaced since the request has seen its version
		check(errDeclined)
	}
	if length > MaxValue {
		check(errLargeValue)
	}

	row := keyRow(key)
	previous := e.get(row)

	var lastLease int64
	if previous != nil {
		last, err := parseKey(row, previous)
		check(err)
		kv.CreateRevision, kv.Version, lastLease = last.CreateRevision, last.Version+1, last.Lease
	}

	e.set(row, kv.encode(), previous)
	e.rebind(key, lastLease, kv.Lease)
	return revision
}
