package gate

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Op is what a command does, as far as the rules distinguish it.
type Op uint8

// The operations. The zero value is refused, so that a new command cannot be open by accident.
const (
	Read        Op = iota + 1
	ScanLocks      // clients do that in all regions, to collect garbage
	Resolve        // ends the locks of others, which readers may ask for; see Seat.Reader
	Finish         // commits, rolls back or keeps alive the caller's own transaction
	Put            // may add data
	Change         // deletes or locks keys, or splits a region
	DeleteRange    // clients may do that in all regions
)

// Request is what the rules need to know of a command.
type Request struct {
	Op   Op
	Mode keyspace.Mode // 0 if the command has both modes
	V2   bool
	All  bool // it has the field all_keyspaces of package extpb

	// Keyspace is the id of the keyspace that the request is meant for, or 0.
	Keyspace uint32

	ReadsCompressedEtcd bool // it has that field of package extpb
	loadsEtcd           bool // it is known to belong to an import or a restore; see etcd.go

	// Primary and Secondaries are the keys that its locks name. They may be in other regions.
	Primary     []byte
	Secondaries [][]byte

	expires  bool                     // it is a Put whose values all have a time to live
	prewrite *kvrpcpb.PrewriteRequest // if it is one that puts
	neutral  bool                     // it is a Resolve that cannot decide a transaction; see isNeutral
}

// Message is a request of TiKV's protocol.
type Message interface {
	GetContext() *kvrpcpb.Context
	Size() int
}

// NewRequest describes a command that takes no locks.
func NewRequest(c *kvrpcpb.Context, op Op, mode keyspace.Mode) Request {
	return Request{
		Op: op, Mode: mode, V2: c.GetApiVersion() == kvrpcpb.APIVersion_V2,
		All: extpb.Context(c).AllKeyspaces(), Keyspace: extpb.Context(c).Keyspace(),
		ReadsCompressedEtcd: extpb.Context(c).ReadsCompressedEtcd(),
	}
}

// Describe describes any command.
func Describe(m Message) Request {
	r := NewRequest(m.GetContext(), txnOp(m), keyspace.Txn)
	switch m := m.(type) {
	case *kvrpcpb.PrewriteRequest:
		r.Op, r.Primary, r.Secondaries = Change, m.PrimaryLock, m.Secondaries
		if slices.ContainsFunc(m.Mutations, puts) {
			r.Op, r.prewrite = Put, m
		}
	case *kvrpcpb.PessimisticLockRequest:
		r.Op, r.Primary = Change, m.PrimaryLock
	case *kvrpcpb.CheckTxnStatusRequest, *kvrpcpb.ResolveLockRequest:
		r.neutral = isNeutral(m)
	case *kvrpcpb.SplitRegionRequest:
		r.Op, r.Mode = Change, 0
	}
	if r.Op == 0 {
		r.Op, r.Mode = rawOp(m), keyspace.Raw
	}
	r.expires = r.Op == Put && putsExpire(m)
	return r
}

func puts(m *kvrpcpb.Mutation) bool {
	return m.GetOp() == kvrpcpb.Op_Put || m.GetOp() == kvrpcpb.Op_Insert || m.GetOp() == extpb.OpExpiringPut
}

func txnOp(m Message) Op {
	switch m.(type) {
	case *kvrpcpb.GetRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.ScanRequest, *kvrpcpb.MvccGetByKeyRequest, *kvrpcpb.MvccGetByStartTsRequest:
		return Read
	case *kvrpcpb.ScanLockRequest:
		return ScanLocks
	case *kvrpcpb.CleanupRequest, *kvrpcpb.CheckTxnStatusRequest, *kvrpcpb.CheckSecondaryLocksRequest, *kvrpcpb.ResolveLockRequest,
		*kvrpcpb.PessimisticRollbackRequest:
		return Resolve
	case *kvrpcpb.CommitRequest, *kvrpcpb.BatchRollbackRequest, *kvrpcpb.TxnHeartBeatRequest:
		return Finish
	case *kvrpcpb.DeleteRangeRequest, *kvrpcpb.UnsafeDestroyRangeRequest:
		return DeleteRange
	}
	return 0
}

func rawOp(m Message) Op {
	switch m := m.(type) {
	case *kvrpcpb.RawGetRequest, *kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawScanRequest, *kvrpcpb.RawBatchScanRequest,
		*kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.RawChecksumRequest:
		return Read
	case *kvrpcpb.RawPutRequest, *kvrpcpb.RawBatchPutRequest:
		return Put
	case *kvrpcpb.RawCASRequest:
		if extpb.RawCASRequest(m).Delete() {
			return Change
		}
		return Put
	case *kvrpcpb.RawDeleteRequest, *kvrpcpb.RawBatchDeleteRequest:
		return Change
	case *kvrpcpb.RawDeleteRangeRequest:
		return DeleteRange
	}
	return 0
}

// keysOf returns the keys that a command reads or writes, or the start of its range.
func keysOf(m Message) (keys [][]byte) {
	switch m := m.(type) {
	case interface{ GetKey() []byte }:
		return [][]byte{m.GetKey()}
	case interface{ GetKeys() [][]byte }:
		return m.GetKeys()
	case interface{ GetSplitKeys() [][]byte }:
		return m.GetSplitKeys()
	case interface{ GetStartKey() []byte }:
		return [][]byte{m.GetStartKey()}
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		for _, p := range m.GetPairs() {
			keys = append(keys, p.GetKey())
		}
	case interface{ GetMutations() []*kvrpcpb.Mutation }:
		for _, p := range m.GetMutations() {
			keys = append(keys, p.GetKey())
		}
	}
	return keys
}
