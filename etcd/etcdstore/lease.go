package etcdstore

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcdlease "go.etcd.io/etcd/server/v3/lease"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// minTTL is the shortest lease in seconds, as in an etcd with the default election timeout.
	minTTL = 2

	// A deadline is set before its commit, but the holder counts from the response. So a lease lives
	// commitAllowance beyond its deadline, and is renewed again after a commit that has taken longer.
	commitAllowance = 500 * time.Millisecond
)

// lease is the value of a lease's row.
type lease struct {
	id       int64
	ttl      int64 // in seconds; 0 if the lease does not exist
	deadline int64 // in Unix milliseconds; 0 if it is revoked, and some of its keys remain
}

func (l lease) exists() bool { return l.ttl != 0 }
func (l lease) live() bool   { return l.deadline != 0 }

func leaseRow(id int64) []byte             { return rowKey(etcdrow.Lease, id) }
func boundRow(id int64, key []byte) []byte { return append(rowKey(etcdrow.Bound, id), key...) }
func (l lease) dueRow() []byte             { return rowKey(etcdrow.Due, l.deadline, l.id) }

// boundValue is the value of the rows that list the keys of a lease.
var boundValue = rowValue(nil)

// encode returns the value of both the lease's row and its row in the index of deadlines.
func (l lease) encode() []byte {
	if !l.exists() {
		return nil
	}
	return rowValue(nil, l.id, l.ttl, l.deadline)
}

func decodeLease(value []byte) (l lease, err error) {
	_, err = parseRowValue(value, &l.id, &l.ttl, &l.deadline)
	return l, err
}

func (e *evaluation) lease(id int64) lease {
	value := e.get(leaseRow(id))
	if value == nil {
		return lease{id: id}
	}

	l, err := decodeLease(value)
	check(err)
	return l
}

func (e *evaluation) replaceLease(last, next lease) {
	previous, value := last.encode(), next.encode()
	e.set(leaseRow(last.id), value, previous)
	if last.exists() {
		e.set(last.dueRow(), nil, previous)
	}
	if next.exists() {
		e.set(next.dueRow(), value, nil)
	}
}

// extend lets a lease live for ttl seconds from now on, and for an extra time.
func (e *evaluation) extend(l lease, ttl int64, extra time.Duration) {
	deadline := e.store.expiry.latestTime(e.batch.entry.start) + 1000*ttl + extra.Milliseconds()

	// The sequencer may use the old reserve until this write commits. It notices the renewal by the
	// change of the row, also while timestamps stand still.
	deadline = max(deadline, l.deadline+1)
	e.replaceLease(l, lease{id: l.id, ttl: ttl, deadline: deadline})
}

func namedLease(id int64) namedRows { return namedRows{leases: [][]byte{leaseRow(id)}} }

// rebind moves a key from one lease to another. The id 0 means none.
func (e *evaluation) rebind(key []byte, from, to int64) {
	if from != to && from != 0 {
		e.set(boundRow(from, key), nil, boundValue)
	}
	if from != to && to != 0 {
		e.set(boundRow(to, key), boundValue, nil)
	}
}

// visitBound visits the keys of a lease in order.
func (e *evaluation) visitBound(id int64, visit func(key []byte) (more bool)) {
	rows := client.Prefix(boundRow(id, nil))
	rows.KeyOnly = true
	check(e.scan(e.state, rows, func(row, _ []byte) bool { return visit(row[len(rows.From):]) }))
}

// LeaseGrant creates a lease.
func (s *Store) LeaseGrant(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return dispatch(ctx, s, sequencerpb.Method_GRANT, req, (*Store).serveGrant)
}

func (s *Store) serveGrant(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if req.TTL > etcdlease.MaxLeaseTTL {
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	id, ttl := cmp.Or(req.ID, 1+rand.Int64N(math.MaxInt64)), max(req.TTL, minTTL)

	var covered time.Time // until then the deadline gives a holder its full time
	resp, err := serveWrite(ctx, s, namedLease(id), func(e *evaluation) (*pb.LeaseGrantResponse, error) {
		l := e.lease(id)
		if l.exists() {
			return nil, rpctypes.ErrGRPCLeaseExist
		}

		extra := s.expiry.commitMargin()
		if ttl <= shortTTL {
			extra += e.reserveFor(id)
		}
		covered = s.expiry.now().Add(extra + commitAllowance)
		e.extend(l, ttl, extra)
		return &pb.LeaseGrantResponse{Header: header(e.state.revision), ID: id, TTL: ttl}, nil
	})

	if err == nil && s.expiry.now().After(covered) {
		if _, err := s.serveRenewals(withReadLimit(ctx, 0), &sequencerpb.RenewRequest{Ids: []int64{id}}); err != nil {
			return nil, &client.OutcomeUnknown{Op: "grant the lease", Cause: err}
		}
	}
	return resp, err
}

// LeaseTimeToLive describes a lease. The response has the TTL -1 if the lease does not exist.
func (s *Store) LeaseTimeToLive(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	resp, err := dispatch(ctx, s, sequencerpb.Method_TIME_TO_LIVE, req, (*Store).serveTimeToLive)
	if err != nil || !req.Keys || resp.TTL < 0 {
		return resp, err
	}

	// Only the deadline needs the sequencer. The keys might fit neither its memory nor its link.
	return serveRead(ctx, s, namedLease(req.ID), false, func(e *evaluation) (*pb.LeaseTimeToLiveResponse, error) {
		listed := &pb.LeaseTimeToLiveResponse{Header: header(e.state.revision), ID: req.ID, TTL: -1}
		if e.lease(req.ID).exists() {
			listed.GrantedTTL, listed.TTL = resp.GrantedTTL, resp.TTL
			e.visitBound(req.ID, func(key []byte) bool {
				e.account(rowOverhead + len(key))
				listed.Keys = append(listed.Keys, key)
				return true
			})
		}
		return listed, nil
	})
}

// serveTimeToLive lists no keys.
func (s *Store) serveTimeToLive(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	named := namedLease(req.ID)
	return serveRead(ctx, s, named, false, func(e *evaluation) (*pb.LeaseTimeToLiveResponse, error) {
		resp := &pb.LeaseTimeToLiveResponse{Header: header(e.state.revision), ID: req.ID, TTL: -1}
		l := e.lease(req.ID)
		if !l.exists() {
			return resp, nil
		}

		clock := s.expiry.latestTime(e.state.base.at)
		remaining := e.actual(l, clock).deadline - clock - 1
		resp.GrantedTTL, resp.TTL = l.ttl, min(max(remaining/1000, 0), l.ttl)
		return resp, nil
	})
}

// LeaseLeases lists the leases in the order of their deadlines. If they are too many for the sequencer's
// memory, the gateway lists them, and knows only their stored deadlines.
func (s *Store) LeaseLeases(ctx context.Context, req *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	resp, err := dispatch(ctx, s, sequencerpb.Method_LEASES, req, (*Store).serveLeases)
	if IsTooLarge(err) {
		return s.serveLeases(ctx, req)
	}
	return resp, err
}

func (s *Store) serveLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return serveRead(ctx, s, namedRows{}, false, func(e *evaluation) (*pb.LeaseLeasesResponse, error) {
		// The index of deadlines has this order, but also a deleted row for each renewal.
		var leases []lease
		clock := s.expiry.latestTime(e.state.base.at)
		check(e.state.scan(ctx, s.kv, client.Prefix(rowKey(etcdrow.Lease)), func(_, value []byte) bool {
			l, err := decodeLease(value)
			check(err)
			e.account(rowOverhead)
			leases = append(leases, e.actual(l, clock))
			return true
		}))
		slices.SortStableFunc(leases, func(a, b lease) int { return cmp.Compare(a.deadline, b.deadline) })

		resp := &pb.LeaseLeasesResponse{Header: header(e.state.revision)}
		for _, l := range leases {
			resp.Leases = append(resp.Leases, &pb.LeaseStatus{ID: l.id})
		}
		return resp, nil
	})
}
