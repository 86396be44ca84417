package etcdstore

import (
	"bytes"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

// noLog is the evaluator's logger. Its messages would contain keys.
var noLog = zap.NewNop()

func header(revision int64) *pb.ResponseHeader { return &pb.ResponseHeader{Revision: revision} }

// Range returns keys.
func (s *Store) Range(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	var named namedRows
	named.addRange(req)

	return serveRead(ctx, s, named, req.Serializable, func(e *evaluation) (*pb.RangeResponse, error) {
		e.selections = named.selections
		resp, _, err := txn.Range(ctx, noLog, etcdKV{e: e}, req, true)
		return resp, err
	})
}

// Put writes a key.
func (s *Store) Put(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	return dispatch(ctx, s, sequencerpb.Method_PUT, req, (*Store).servePut)
}

func (s *Store) servePut(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	var named namedRows
	named.addPut(req)

	blocks := s.blocksFor(ctx, req)
	return serveWrite(ctx, s, named, func(e *evaluation) (*pb.PutResponse, error) {
		e.blocks = blocks
		resp, _, err := txn.Put(ctx, noLog, etcdLessor{e: e}, etcdKV{e: e}, req)
		return resp, err
	})
}

// DeleteRange deletes keys.
func (s *Store) DeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return dispatch(ctx, s, sequencerpb.Method_DELETE_RANGE, req, (*Store).serveDeleteRange)
}

func (s *Store) serveDeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	var named namedRows
	named.add(req.Key, &req.RangeEnd)

	return serveWrite(ctx, s, named, func(e *evaluation) (*pb.DeleteRangeResponse, error) {
		resp, _, err := txn.DeleteRange(ctx, noLog, etcdKV{e: e}, req)
		return resp, err
	})
}

// Txn runs a transaction.
func (s *Store) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	if !MayWrite(req) {
		return s.serveTxn(ctx, req)
	}
	return dispatch(ctx, s, sequencerpb.Method_TXN, req, (*Store).serveTxn)
}

func (s *Store) serveTxn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	named := namedRows{compared: make(comparedKeys)}
	named.addTxn(req)
	slices.SortFunc(named.single, bytes.Compare)
	named.single = slices.CompactFunc(named.single, bytes.Equal)

	blocks := s.blocksFor(ctx, req)
	evaluate := func(e *evaluation) (*pb.TxnResponse, error) {
		e.selections, e.blocks, e.compared = named.selections, blocks, named.compared
		resp, _, err := txn.Txn(ctx, noLog, req, false, etcdKV{e: e}, etcdLessor{e: e}, false)
		return resp, err
	}
	if MayWrite(req) {
		return serveWrite(ctx, s, named, evaluate)
	}

	// etcd also takes a transaction without operations for serializable, but no client asks for that.
	serializable := txn.IsTxnSerializable(req) && len(req.Success)+len(req.Failure) > 0
	return serveRead(ctx, s, named, serializable, evaluate)
}

// MayWrite reports whether any branch of a transaction puts or deletes. Unlike etcd, it does not take
// every nested transaction for a write.
func MayWrite(req *pb.TxnRequest) bool {
	writes := func(op *pb.RequestOp) bool {
		if nested := op.GetRequestTxn(); nested != nil {
			return MayWrite(nested)
		}
		return op.GetRequestRange() == nil
	}
	return slices.ContainsFunc(req.Success, writes) || slices.ContainsFunc(req.Failure, writes)
}

// Compact ends the reads and watches of the revisions below that of the request. Their entries are
// deleted later, and their versions by the cluster's garbage collection.
func (s *Store) Compact(ctx context.Context, req *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return dispatch(ctx, s, sequencerpb.Method_COMPACT, req, (*Store).serveCompact)
}

func (s *Store) serveCompact(ctx context.Context, req *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return serveWrite(ctx, s, namedRows{}, func(e *evaluation) (*pb.CompactionResponse, error) {
		switch {
		case req.Revision <= e.state.compacted:
			return nil, rpctypes.ErrGRPCCompacted
		case req.Revision > e.state.revision:
			return nil, rpctypes.ErrGRPCFutureRev
		}

		e.batch.compacted = req.Revision
		return &pb.CompactionResponse{Header: header(e.state.revision)}, nil
	})
}

// add also replaces an empty end by nil. Both mean a single key in a request, as from JSON, but the
// evaluator takes an empty one for all following keys.
func (n *namedRows) add(key []byte, end *[]byte) {
	if len(*end) > 0 {
		from, to := keyRows(key, *end)
		if bytes.Equal(*end, []byte{0}) {
			from, to = keyRows(key, nil)
		}
		if r := (rowRange{from, to}); len(n.ranges) == 0 || !n.ranges[len(n.ranges)-1].contains(r) {
			n.ranges = append(n.ranges, r)
		}
		return
	}

	if *end != nil {
		*end = nil
	}
	n.single = append(n.single, keyRow(key))
}

func (n *namedRows) addRange(req *pb.RangeRequest) {
	n.selections.add(req)
	n.compared.note(req.Key, false)
	before := *n
	n.add(req.Key, &req.RangeEnd)
	if req.Revision > 0 && req.RangeEnd != nil { // a single key is often unchanged since
		*n = before
	}
}

func (n *namedRows) addPut(req *pb.PutRequest) {
	n.single = append(n.single, keyRow(req.Key))
	n.compared.note(req.Key, false)
	if req.Lease != 0 {
		n.single = append(n.single, leaseRow(req.Lease))
	}
}

func (n *namedRows) addTxn(req *pb.TxnRequest) {
	for _, c := range req.Compare {
		n.add(c.Key, &c.RangeEnd)
		n.compared.note(c.Key, c.Target != pb.Compare_VALUE)
	}

	for _, op := range slices.Concat(req.Success, req.Failure) {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			n.addRange(op.RequestRange)
		case *pb.RequestOp_RequestPut:
			n.addPut(op.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			n.add(op.RequestDeleteRange.Key, &op.RequestDeleteRange.RangeEnd)
			n.compared.note(op.RequestDeleteRange.Key, false)
		case *pb.RequestOp_RequestTxn:
			n.addTxn(op.RequestTxn)
		}
	}
}

// comparedKeys has the keys of a transaction's comparisons that need no value, so that the writer does not
// decompress it. As in selections, the address of a key identifies its request. It may be nil.
type comparedKeys map[*byte]bool

// note must see every key of the transaction, because an operation may share its key with a comparison.
func (k comparedKeys) note(key []byte, withoutValue bool) {
	if k != nil && len(key) > 0 {
		without, seen := k[&key[0]]
		k[&key[0]] = withoutValue && (without || !seen)
	}
}

func (k comparedKeys) has(key []byte) bool { return len(key) > 0 && k[&key[0]] }
