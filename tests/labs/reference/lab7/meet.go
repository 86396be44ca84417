package lab7

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab7"
)

// Meet lets a client read the key and meet the lock. The lock is gone if the client reads again
// without a pause.
func (steps) Meet(stores suite.Stores, key string, lock suite.Lock, now uint64) (gone bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s := &scene{Env: env.Real(), stores: stores, now: now, cancel: cancel}
	s.lock = &kvrpcpb.LockInfo{Key: []byte(key), PrimaryLock: []byte(lock.Primary), LockVersion: lock.Start, LockTtl: lock.TTL}
	c := client.New(s, client.Options{Env: s, Transport: s})
	defer c.Close()
	err = c.View(ctx, func(tx *client.Tx) error {
		_, _, err := tx.Get(ctx, []byte(key))
		return err
	})
	return err == nil, s.err
}

// scene is the world of that client. It ends the read at the first pause or failure.
type scene struct {
	env.Env
	driver.Locator // the client calls only Region

	stores suite.Stores
	lock   *kvrpcpb.LockInfo // nil once the client has met it
	now    uint64
	cancel context.CancelFunc
	err    error
}

func (s *scene) Go(f func()) { f() }

func (s *scene) Sleep(context.Context, time.Duration) error { return context.Canceled }

func (s *scene) Timestamp(context.Context) (uint64, error) { return s.now, nil }

func (s *scene) Region(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	r := local.WholeRange(1, 2, 3)
	return r, r.Peers[0], nil
}

func (s *scene) Call(_ context.Context, _ uint64, q *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	a := new(tikvpb.BatchCommandsResponse_Response)
	switch check, resolve := q.GetCheckTxnStatus(), q.GetResolveLock(); {
	case check != nil:
		a.Cmd = &tikvpb.BatchCommandsResponse_Response_CheckTxnStatus{CheckTxnStatus: s.status(check)}
	case resolve != nil:
		s.err = s.stores.Resolve(string(resolve.Keys[0]), resolve.StartVersion, resolve.CommitVersion)
		a.Cmd = &tikvpb.BatchCommandsResponse_Response_ResolveLock{ResolveLock: &kvrpcpb.ResolveLockResponse{}}
	case s.lock != nil:
		a.Cmd, s.lock = &tikvpb.BatchCommandsResponse_Response_Get{Get: &kvrpcpb.GetResponse{Error: &kvrpcpb.KeyError{Locked: s.lock}}}, nil
	default:
		a.Cmd = &tikvpb.BatchCommandsResponse_Response_Get{Get: &kvrpcpb.GetResponse{NotFound: true}}
	}
	if s.err != nil {
		s.cancel()
	}
	return a, s.err
}

func (s *scene) status(q *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	var status suite.Status
	status, s.err = s.stores.Status(string(q.PrimaryKey), q.LockTs, q.CurrentTs, q.RollbackIfNotExist)
	switch status.State {
	case suite.Alive:
		return &kvrpcpb.CheckTxnStatusResponse{LockTtl: 1}
	case suite.Missing:
		return &kvrpcpb.CheckTxnStatusResponse{Error: &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{}}}
	}
	return &kvrpcpb.CheckTxnStatusResponse{CommitVersion: status.Commit}
}
