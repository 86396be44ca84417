package etcdapi

import (
	"bytes"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/pkg/v3/adt"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// The order of the checks is etcd's, because it decides the error of a request that has several faults.

// envelopeBytes is what etcd adds to a large write before it checks the size. Counting it here too
// means that whatever was put can be copied to an etcd with the same limit.
const envelopeBytes = 18

var (
	errStreamSorted   = status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	errStreamFiltered = status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
)

func checkKey(key []byte) error {
	if len(key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return nil
}

func (l Limits) checkWriteSize(r proto.Message) error {
	if proto.Size(r)+envelopeBytes > l.RequestBytes {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	return nil
}

func checkRange(r *pb.RangeRequest) error {
	if err := checkKey(r.Key); err != nil {
		return err
	}

	knownOrder := pb.RangeRequest_NONE <= r.SortOrder && r.SortOrder <= pb.RangeRequest_DESCEND
	knownTarget := pb.RangeRequest_KEY <= r.SortTarget && r.SortTarget <= pb.RangeRequest_VALUE
	if !knownOrder || !knownTarget {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

func checkRangeStream(r *pb.RangeRequest) error {
	switch err := checkRange(r); {
	case err != nil:
		return err
	case !txn.IsDefaultOrdering(r.SortTarget, r.SortOrder):
		return errStreamSorted
	case txn.HasRevisionFilters(r):
		return errStreamFiltered
	}
	return nil
}

func checkPut(r *pb.PutRequest) error {
	switch err := checkKey(r.Key); {
	case err != nil:
		return err
	case r.IgnoreValue && len(r.Value) > 0:
		return rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

func (l Limits) checkTxn(r *pb.TxnRequest) error {
	if err := checkOps(r, l.TxnOps); err != nil {
		return err
	}
	if txn.IsTxnReadonly(r) {
		return nil
	}
	if _, ok := txnWrites(r); !ok {
		return rpctypes.ErrGRPCDuplicateKey
	}
	return l.checkWriteSize(r)
}

// checkOps checks each comparison and operation by itself. The longest of a transaction's three
// lists is charged to the budget, and every nested transaction may use the rest.
func checkOps(r *pb.TxnRequest, budget int) error {
	budget -= max(len(r.Compare), len(r.Success), len(r.Failure))
	if budget < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}

	for _, c := range r.Compare {
		if err := checkKey(c.GetKey()); err != nil {
			return err
		}
	}

	for _, op := range slices.Concat(r.Success, r.Failure) {
		err := rpctypes.ErrGRPCKeyNotFound // etcd's error for an empty operation
		switch {
		case op.GetRequestRange() != nil:
			err = checkRange(op.GetRequestRange())
		case op.GetRequestPut() != nil:
			err = checkPut(op.GetRequestPut())
		case op.GetRequestDeleteRange() != nil:
			err = checkKey(op.GetRequestDeleteRange().Key)
		case op.GetRequestTxn() != nil:
			err = checkOps(op.GetRequestTxn(), budget)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeSet is what a part of a transaction may write.
type writeSet struct {
	puts    [][]byte
	deletes []*pb.DeleteRangeRequest
}

func (w *writeSet) add(other writeSet) {
	w.puts = append(w.puts, other.puts...)
	w.deletes = append(w.deletes, other.deletes...)
}

// txnWrites returns the writes of both branches, or false if one of them writes a key twice.
func txnWrites(r *pb.TxnRequest) (all writeSet, ok bool) {
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		var deletes, nested, puts []writeSet
		for _, op := range branch {
			switch op := op.Request.(type) {
			case *pb.RequestOp_RequestDeleteRange:
				deletes = append(deletes, writeSet{deletes: []*pb.DeleteRangeRequest{op.RequestDeleteRange}})
			case *pb.RequestOp_RequestPut:
				puts = append(puts, writeSet{puts: [][]byte{op.RequestPut.Key}})
			case *pb.RequestOp_RequestTxn:
				writes, ok := txnWrites(op.RequestTxn)
				if !ok {
					return writeSet{}, false
				}
				nested = append(nested, writes)
			}
		}

		// This order accepts what etcd accepts: a nested transaction may delete what an earlier
		// one has put.
		parts := slices.Concat(deletes, nested, puts)
		if len(parts) > 1 && putsAgain(parts) {
			return writeSet{}, false
		}
		for _, part := range parts {
			all.add(part)
		}
	}
	return all, true
}

// putsAgain reports whether a part puts a key that an earlier part writes. Like etcd, it takes the
// end "\x00" literally, so a deletion without an upper bound collides with nothing.
func putsAgain(parts []writeSet) bool {
	keys := map[string]bool{}
	ranges := adt.NewIntervalTree()
	for _, part := range parts {
		for _, key := range part.puts {
			if keys[string(key)] || ranges.Len() > 0 && ranges.Intersects(adt.NewBytesAffinePoint(key)) {
				return true
			}
		}

		for _, key := range part.puts {
			keys[string(key)] = true
		}
		for _, d := range part.deletes {
			if len(d.RangeEnd) == 0 {
				keys[string(d.Key)] = true
			} else if bytes.Compare(d.Key, d.RangeEnd) < 0 {
				ranges.Insert(adt.NewBytesAffineInterval(d.Key, d.RangeEnd), nil)
			}
		}
	}
	return false
}
