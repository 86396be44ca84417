package client_test

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// fakeRow is what a store knows of one key of transactions.
type fakeRow struct {
	lock       *fakeLock
	versions   []fakeVersion // in the order of their commits
	rolledBack map[uint64]bool
}

type fakeLock struct {
	start, ttl, minCommit uint64
	primary               string
	value                 []byte
	deletes               bool
	async                 bool
	secondaries           [][]byte
}

type fakeVersion struct {
	start, commit uint64
	value         []byte
	deletes       bool
}

func (f *fakeCluster) row(key string) *fakeRow {
	if f.rows[key] == nil {
		f.rows[key] = &fakeRow{rolledBack: map[uint64]bool{}}
	}
	return f.rows[key]
}

func (r *fakeRow) committed(start uint64) (commit uint64) {
	for _, v := range r.versions {
		if v.start == start {
			return v.commit
		}
	}
	return 0
}

func (r *fakeRow) holds(start uint64) bool { return r.lock != nil && r.lock.start == start }

func (r *fakeRow) commit(at uint64) {
	r.versions = append(r.versions, fakeVersion{start: r.lock.start, commit: at, value: r.lock.value, deletes: r.lock.deletes})
	slices.SortFunc(r.versions, func(a, b fakeVersion) int { return int(a.commit) - int(b.commit) })
	r.lock = nil
}

func (r *fakeRow) rollBack(start uint64) {
	if r.holds(start) {
		r.lock = nil
	}
	r.rolledBack[start] = true
}

func (l *fakeLock) told(key string) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Locked: &kvrpcpb.LockInfo{Key: []byte(key), PrimaryLock: []byte(l.primary), LockVersion: l.start, LockTtl: l.ttl,
		MinCommitTs: l.minCommit, UseAsyncCommit: l.async, Secondaries: l.secondaries}}
}

// awaitNoLocks waits until the last transaction has committed all of its keys.
func (f *fakeCluster) awaitNoLocks(ctx context.Context) {
	for f.locks() > 0 {
		if ctx.Err() != nil {
			f.t.Fatal("locks remain")
		}
		runtime.Gosched()
	}
}

// locks is how many keys are locked.
func (f *fakeCluster) locks() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.rows {
		if r.lock != nil {
			n++
		}
	}
	return n
}

func (f *fakeCluster) Timestamp(context.Context) (uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return 0, errDown
	}
	f.clock++
	return f.clock, nil
}

// encoded is where a region is cut between transactional keys.
func encoded(key string) string { return string(mvcc.EncodeKey([]byte(key))) }

// admitTx admits a command with its keys.
func (s *fakeStore) admitTx(ctx *kvrpcpb.Context, command any, keys ...[]byte) *errorpb.Error {
	if before := s.cluster.before; before != nil {
		if e := before(command); e != nil {
			return e
		}
	}
	region, e := s.admit(ctx, false)
	if e == nil {
		for _, k := range keys {
			s.mustHold(region, mvcc.EncodeKey(k))
		}
	}
	return e
}

// serveTx returns no answer when the test has swallowed it.
func (s *fakeStore) serveTx(r *tikvpb.BatchCommandsRequest_Request) (answer *tikvpb.BatchCommandsResponse_Response, write bool) {
	answer = &tikvpb.BatchCommandsResponse_Response{}
	var command any
	switch cmd := r.Cmd.(type) {
	case *tikvpb.BatchCommandsRequest_Request_Get:
		command = cmd.Get
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_Get{Get: s.get(cmd.Get)}
	case *tikvpb.BatchCommandsRequest_Request_Scan: // only Settle scans, to look for a range deletion
		command = cmd.Scan
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_Scan{Scan: &kvrpcpb.ScanResponse{}}
	case *tikvpb.BatchCommandsRequest_Request_BatchGet:
		command = cmd.BatchGet
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_BatchGet{BatchGet: s.batchGet(cmd.BatchGet)}
	case *tikvpb.BatchCommandsRequest_Request_Prewrite:
		command = cmd.Prewrite
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_Prewrite{Prewrite: s.prewrite(cmd.Prewrite)}
	case *tikvpb.BatchCommandsRequest_Request_Commit:
		command = cmd.Commit
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_Commit{Commit: s.commit(cmd.Commit)}
	case *tikvpb.BatchCommandsRequest_Request_BatchRollback:
		command = cmd.BatchRollback
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_BatchRollback{BatchRollback: s.rollBack(cmd.BatchRollback)}
	case *tikvpb.BatchCommandsRequest_Request_ResolveLock:
		command = cmd.ResolveLock
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_ResolveLock{ResolveLock: s.resolve(cmd.ResolveLock)}
	case *tikvpb.BatchCommandsRequest_Request_CheckTxnStatus:
		command = cmd.CheckTxnStatus
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_CheckTxnStatus{CheckTxnStatus: s.check(cmd.CheckTxnStatus)}
	case *tikvpb.BatchCommandsRequest_Request_TxnHeartBeat:
		command = cmd.TxnHeartBeat
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_TxnHeartBeat{TxnHeartBeat: s.heartbeat(cmd.TxnHeartBeat)}
	case *tikvpb.BatchCommandsRequest_Request_CheckSecondaryLocks:
		command = cmd.CheckSecondaryLocks
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_CheckSecondaryLocks{CheckSecondaryLocks: s.checkSecondaries(cmd.CheckSecondaryLocks)}
	case *tikvpb.BatchCommandsRequest_Request_ScanLock:
		command = cmd.ScanLock
		answer.Cmd = &tikvpb.BatchCommandsResponse_Response_ScanLock{ScanLock: s.scanLocks(cmd.ScanLock)}
	default:
		panic(fmt.Sprintf("unexpected command %T", r.Cmd))
	}
	if after := s.cluster.after; after != nil && after(command) {
		return nil, false
	}
	return answer, false
}

var tooOld = &kvrpcpb.KeyError{Abort: "the timestamp is older than the GC safe point"}

func (s *fakeStore) read(key []byte, at uint64, resolved []uint64) (value []byte, found bool, e *kvrpcpb.KeyError) {
	if at < s.cluster.floor {
		return nil, false, tooOld
	}
	s.cluster.maxRead = max(s.cluster.maxRead, at)
	r := s.cluster.row(string(key))
	if l := r.lock; l != nil && l.start <= at && l.minCommit <= at && !slices.Contains(resolved, l.start) {
		return nil, false, l.told(string(key))
	}
	for _, v := range slices.Backward(r.versions) {
		if v.commit <= at {
			return v.value, !v.deletes, nil
		}
	}
	return nil, false, nil
}

func (s *fakeStore) get(q *kvrpcpb.GetRequest) *kvrpcpb.GetResponse {
	a := &kvrpcpb.GetResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.Key); a.RegionError == nil {
		var found bool
		a.Value, found, a.Error = s.read(q.Key, q.Version, q.Context.ResolvedLocks)
		a.NotFound = !found && a.Error == nil
	}
	return a
}

func (s *fakeStore) batchGet(q *kvrpcpb.BatchGetRequest) *kvrpcpb.BatchGetResponse {
	a := &kvrpcpb.BatchGetResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.Keys...); a.RegionError == nil {
		for _, k := range q.Keys {
			if value, found, e := s.read(k, q.Version, q.Context.ResolvedLocks); found || e != nil {
				a.Pairs = append(a.Pairs, &kvrpcpb.KvPair{Key: k, Value: value, Error: e})
			}
		}
	}
	return a
}

func (s *fakeStore) prewrite(q *kvrpcpb.PrewriteRequest) *kvrpcpb.PrewriteResponse {
	a := &kvrpcpb.PrewriteResponse{}
	var keys [][]byte
	for _, m := range q.Mutations {
		keys = append(keys, m.Key)
	}
	if a.RegionError = s.admitTx(q.Context, q, keys...); a.RegionError != nil {
		return a
	}
	if q.StartVersion <= s.cluster.floor {
		a.Errors = append(a.Errors, tooOld)
		return a
	}
	for _, k := range keys {
		r := s.cluster.row(string(k))
		newer := len(r.versions) > 0 && r.versions[len(r.versions)-1].commit > q.StartVersion
		switch {
		case r.committed(q.StartVersion) > 0 && q.TryOnePc:
			return &kvrpcpb.PrewriteResponse{OnePcCommitTs: r.committed(q.StartVersion)}
		case r.committed(q.StartVersion) > 0:
			return &kvrpcpb.PrewriteResponse{MinCommitTs: r.committed(q.StartVersion)}
		case r.holds(q.StartVersion):
		case r.lock != nil:
			a.Errors = append(a.Errors, r.lock.told(string(k)))
		case newer || r.rolledBack[q.StartVersion]:
			a.Errors = append(a.Errors, &kvrpcpb.KeyError{Conflict: &kvrpcpb.WriteConflict{StartTs: q.StartVersion}})
		}
	}
	if len(a.Errors) == 0 {
		a.MinCommitTs, a.OnePcCommitTs = s.lock(q)
	}
	return a
}

// lock carries out a prewrite that has met no obstacle.
func (s *fakeStore) lock(q *kvrpcpb.PrewriteRequest) (minCommit, committed uint64) {
	f := s.cluster
	at := max(f.maxRead+1, q.StartVersion+1, q.MinCommitTs)
	calculates := at <= q.MaxCommitTs && (f.fallsBack == nil || !f.fallsBack(q))
	onePhase, async := q.TryOnePc && calculates, true
	for _, m := range q.Mutations {
		r := f.row(string(m.Key))
		if r.holds(q.StartVersion) {
			onePhase = false
		} else {
			r.lock = &fakeLock{start: q.StartVersion, ttl: q.LockTtl, minCommit: q.MinCommitTs, primary: string(q.PrimaryLock), value: m.Value, deletes: m.Op == kvrpcpb.Op_Del}
			if q.UseAsyncCommit && calculates {
				r.lock.async, r.lock.minCommit = true, at
			}
			if r.lock.async && r.lock.primary == string(m.Key) {
				r.lock.secondaries = q.Secondaries
			}
		}
		async, minCommit = async && r.lock.async, max(minCommit, r.lock.minCommit)
	}
	switch {
	case onePhase:
		for _, m := range q.Mutations {
			f.row(string(m.Key)).commit(at)
		}
		return 0, at
	case async:
		return minCommit, 0
	}
	return 0, 0
}

func (s *fakeStore) commit(q *kvrpcpb.CommitRequest) *kvrpcpb.CommitResponse {
	a := &kvrpcpb.CommitResponse{CommitVersion: q.CommitVersion}
	if a.RegionError = s.admitTx(q.Context, q, q.Keys...); a.RegionError != nil {
		return a
	}
	for _, k := range q.Keys {
		switch r := s.cluster.row(string(k)); {
		case r.committed(q.StartVersion) > 0:
			a.CommitVersion = r.committed(q.StartVersion)
		case !r.holds(q.StartVersion) && q.StartVersion <= s.cluster.floor:
			a.Error = tooOld
			return a
		case !r.holds(q.StartVersion):
			a.Error = &kvrpcpb.KeyError{Retryable: "TxnLockNotFound"}
			return a
		case q.CommitVersion < r.lock.minCommit:
			a.Error = &kvrpcpb.KeyError{CommitTsExpired: &kvrpcpb.CommitTsExpired{MinCommitTs: r.lock.minCommit}}
			return a
		}
	}
	for _, k := range q.Keys {
		if r := s.cluster.row(string(k)); r.holds(q.StartVersion) {
			r.commit(q.CommitVersion)
		}
	}
	return a
}

func (s *fakeStore) rollBack(q *kvrpcpb.BatchRollbackRequest) *kvrpcpb.BatchRollbackResponse {
	a := &kvrpcpb.BatchRollbackResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.Keys...); a.RegionError != nil {
		return a
	}
	for _, k := range q.Keys {
		if s.cluster.row(string(k)).committed(q.StartVersion) > 0 {
			s.cluster.t.Errorf("%q is rolled back after its commit", k)
		}
		s.cluster.row(string(k)).rollBack(q.StartVersion)
	}
	return a
}

func (s *fakeStore) resolve(q *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockResponse {
	a := &kvrpcpb.ResolveLockResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.Keys...); a.RegionError != nil {
		return a
	}
	for _, k := range q.Keys {
		switch r := s.cluster.row(string(k)); {
		case q.StartVersion == s.cluster.swept:
		case r.committed(q.StartVersion) > 0 && r.committed(q.StartVersion) != q.CommitVersion, r.rolledBack[q.StartVersion] && q.CommitVersion != 0:
			s.cluster.t.Errorf("%q is resolved at %d against its outcome", k, q.CommitVersion)
		case !r.holds(q.StartVersion):
		case q.CommitVersion == 0:
			r.rollBack(q.StartVersion)
		default:
			r.commit(q.CommitVersion)
		}
	}
	return a
}

func (s *fakeStore) check(q *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	a := &kvrpcpb.CheckTxnStatusResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.PrimaryKey); a.RegionError != nil {
		return a
	}
	r := s.cluster.row(string(q.PrimaryKey))
	switch {
	case r.holds(q.LockTs) && r.lock.primary != string(q.PrimaryKey):
		a.Error = &kvrpcpb.KeyError{PrimaryMismatch: &kvrpcpb.PrimaryMismatch{LockInfo: r.lock.told(string(q.PrimaryKey)).Locked}}
	case r.holds(q.LockTs) && r.lock.async && !q.ForceSyncCommit:
		a.LockTtl, a.LockInfo = r.lock.ttl, r.lock.told(string(q.PrimaryKey)).Locked
	case r.holds(q.LockTs) && r.lock.start>>18+r.lock.ttl < q.CurrentTs>>18:
		r.rollBack(q.LockTs)
		a.Action = kvrpcpb.Action_TTLExpireRollback
	case r.holds(q.LockTs) && r.lock.minCommit == 0: // it cannot be pushed
		a.LockTtl = r.lock.ttl
	case r.holds(q.LockTs):
		a.LockTtl, a.Action = r.lock.ttl, kvrpcpb.Action_MinCommitTSPushed
		r.lock.minCommit = max(r.lock.minCommit, q.CallerStartTs+1)
	case r.committed(q.LockTs) > 0:
		a.CommitVersion = r.committed(q.LockTs)
	case r.rolledBack[q.LockTs] || q.LockTs <= s.cluster.floor:
	case !q.RollbackIfNotExist:
		a.Error = &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{StartTs: q.LockTs, PrimaryKey: q.PrimaryKey}}
	default:
		r.rollBack(q.LockTs)
		a.Action = kvrpcpb.Action_LockNotExistRollback
	}
	return a
}

func (s *fakeStore) checkSecondaries(q *kvrpcpb.CheckSecondaryLocksRequest) *kvrpcpb.CheckSecondaryLocksResponse {
	a := &kvrpcpb.CheckSecondaryLocksResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.Keys...); a.RegionError != nil {
		return a
	}
	for _, k := range q.Keys {
		r := s.cluster.row(string(k))
		if !r.holds(q.StartVersion) {
			if a.Locks, a.CommitTs = nil, r.committed(q.StartVersion); a.CommitTs == 0 {
				r.rollBack(q.StartVersion)
			}
			return a
		}
		a.Locks = append(a.Locks, r.lock.told(string(k)).Locked)
	}
	return a
}

func (s *fakeStore) scanLocks(q *kvrpcpb.ScanLockRequest) *kvrpcpb.ScanLockResponse {
	a := &kvrpcpb.ScanLockResponse{}
	if a.RegionError = s.admitTx(q.Context, q, q.StartKey); a.RegionError != nil {
		return a
	}
	region, _ := s.admit(q.Context, false)
	for _, k := range slices.Sorted(maps.Keys(s.cluster.rows)) {
		l := s.cluster.rows[k].lock
		inRange := k >= string(q.StartKey) && (len(q.EndKey) == 0 || k < string(q.EndKey)) && holds(region, []byte(encoded(k)))
		if l != nil && l.start <= q.MaxVersion && inRange && len(a.Locks) < int(q.Limit) {
			a.Locks = append(a.Locks, l.told(k).Locked)
		}
	}
	return a
}

func (s *fakeStore) heartbeat(q *kvrpcpb.TxnHeartBeatRequest) *kvrpcpb.TxnHeartBeatResponse {
	a := &kvrpcpb.TxnHeartBeatResponse{RegionError: s.admitTx(q.Context, q, q.PrimaryLock)}
	if r := s.cluster.row(string(q.PrimaryLock)); a.RegionError == nil && r.holds(q.StartVersion) {
		r.lock.ttl = max(r.lock.ttl, q.AdviseLockTtl)
	}
	return a
}

func startsAt(key string) func(*metapb.Region) bool {
	return func(r *metapb.Region) bool { return string(r.StartKey) == key }
}
