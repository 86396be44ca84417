package etcdstore

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

// One revision deletes the keys of a lease up to these limits.
const (
	revokeKeys  = 16384
	revokeBytes = maxWriteBytes / 2
)

// A revocation holds the lease's keys and values while it waits for its round. Only largeRevocations
// at a time may hold more than smallRevocation bytes.
const (
	smallRevocation  = 32 << 10
	largeRevocations = 4
)

var errLargeRevocation = errors.New("the revocation needs more memory")

// LeaseRevoke deletes a lease and its keys. A large lease takes several revisions.
func (s *Store) LeaseRevoke(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return dispatch(ctx, s, sequencerpb.Method_REVOKE, req, (*Store).serveLeaseRevoke)
}

func (s *Store) serveLeaseRevoke(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	ctx = withReadLimit(ctx, 0) // the response has none of the keys that it reads

	for begun := false; ; begun = true {
		resp, err := serveRevoke(ctx, s, req.ID, func(e *evaluation) (*pb.LeaseRevokeResponse, error) {
			switch l := e.lease(req.ID); {
			case !l.exists() && !begun:
				return nil, rpctypes.ErrGRPCLeaseNotFound
			case !l.exists(), begun && l.live(): // another store has completed it
			case !e.revoke(l):
				return nil, nil
			}
			return &pb.LeaseRevokeResponse{Header: header(e.state.revision)}, nil
		})

		if err != nil && begun {
			return nil, &client.OutcomeUnknown{Op: "revoke the lease", Cause: err}
		}
		if err != nil || resp != nil {
			return resp, err
		}
	}
}

// firstBound returns the rows of as many keys of a lease as one revision deletes.
func (e *evaluation) firstBound(id int64) (rows [][]byte, complete bool) {
	size := 0
	complete = true
	e.visitBound(id, func(key []byte) bool {
		rows = append(rows, keyRow(key))
		size += len(key)
		e.account(rowOverhead + len(key))
		complete = len(rows) < revokeKeys && size < revokeBytes
		return complete
	})
	return rows, complete
}

// serveRevoke is serveWrite for a request that may revoke a lease. It replaces the caller's hold, whose
// limit could keep a large lease alive.
func serveRevoke[R any](ctx context.Context, s *Store, id int64, evaluate func(*evaluation) (R, error)) (R, error) {
	response, err := attemptRevoke(WithLimit(ctx, smallRevocation, errLargeRevocation), s, id, evaluate)
	if !errors.Is(err, errLargeRevocation) {
		return response, err
	}

	if err := s.revokers.Acquire(ctx, 1); err != nil {
		return response, err
	}
	defer s.revokers.Release(1)

	return attemptRevoke(WithHold(ctx, nil), s, id, evaluate)
}

// attemptRevoke fetches the lease's keys, so that a region that is slow or down delays only this
// request, and not the writer.
func attemptRevoke[R any](ctx context.Context, s *Store, id int64, evaluate func(*evaluation) (R, error)) (R, error) {
	named, bound := namedLease(id), client.Prefix(boundRow(id, nil))
	named.ranges = []rowRange{{bound.From, bound.To}}
	named.derived = func(e *evaluation) [][]byte {
		keys, _ := e.firstBound(id)
		return keys
	}
	return serveWrite(ctx, s, named, evaluate)
}

// revoke deletes a lease and its keys. If they are too many for one revision, it leaves the lease
// revoked and due, so that any store continues the work.
func (e *evaluation) revoke(l lease) (complete bool) {
	rows, complete := e.firstBound(l.id)
	for i, row := range rows {
		if e.written >= revokeBytes {
			complete = false
			break
		}
		if i%fetchRows == 0 {
			e.fetch(rows[i:min(i+fetchRows, len(rows))])
		}
		e.deleteBound(l.id, row)
	}

	if complete {
		e.replaceLease(l, lease{id: l.id})
	} else {
		e.replaceLease(l, lease{id: l.id, ttl: l.ttl})
	}
	return complete
}

// deleteBound deletes a key that the index lists for a lease. If the key's row was lost, the key
// may be missing, or have been put again without that lease. Then only the index changes.
func (e *evaluation) deleteBound(id int64, row []byte) {
	value := e.get(row)
	if kv, err := parseKey(row, value); err == nil && kv.Lease == id {
		e.deleteKey(row, value)
	} else {
		e.rebind(row[1:], id, 0)
	}
}
