package lab7

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

// simulate puts three steps into Flotilla's executor, and Meet into the way of all readers. Flotilla
// prewrites and commits, and its client deals with the locks that writers meet.
func simulate(t *judge.T, steps func() Steps) {
	s := steps()
	meet := func(send twophase.Send, key string, lock Lock, now uint64) (bool, error) {
		return s.Meet(remote{send}, key, lock, now)
	}
	twophase.Simulate(t, twophase.Options{Steps: ForExecutor(s), Meet: meet, Deaths: true})
}

// ForExecutor returns the three steps of a store in the form that Flotilla's executor calls.
func ForExecutor(s Steps) txn.Steps {
	rollback := func(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start uint64) error {
		err := twophase.On(r, w, key, func(k *Key) error { return s.Rollback(k, start) })
		if errors.Is(err, ErrCommitted) {
			end, err := r.End(key.Stored, start)
			return cmp.Or(err, error(&percolator.Committed{Start: start, Commit: end.Commit}))
		}
		return err
	}
	resolve := func(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start, commit uint64) error {
		return twophase.On(r, w, key, func(k *Key) error {
			s.Resolve(k, start, commit)
			return nil
		})
	}
	status := func(c *percolator.CheckStatus, r *mvcc.Reader, w *mvcc.Writes, key percolator.Key) (answer percolator.Status, err error) {
		err = twophase.On(r, w, key, func(k *Key) error {
			switch got := s.Status(k, c.Start, c.Now, c.RollbackIfNotExist); got.State {
			case Alive:
				held, locked, err := r.Lock(key.Stored)
				if answer.TTL = max(held.TTL, 1); locked { // 0 would mean rolled back
					answer.Lock = &percolator.Locked{Key: key.User, Lock: held}
				}
				return err
			case Committed:
				answer.Commit = got.Commit
			case RolledBack:
			case Missing:
				return &percolator.NotFound{Start: c.Start, Primary: key.User}
			default:
				return fmt.Errorf("the state %q is none of the four", got.State)
			}
			return nil
		})
		return answer, err
	}
	return txn.Steps{Rollback: rollback, Resolve: resolve, Status: status}
}

// remote implements Stores with the requests of TiKV's protocol.
type remote struct{ send twophase.Send }

func (r remote) Status(primary string, start, now uint64, rollBackIfMissing bool) (Status, error) {
	response, err := r.send(&twophase.Request{Cmd: &tikvpb.BatchCommandsRequest_Request_CheckTxnStatus{CheckTxnStatus: &kvrpcpb.CheckTxnStatusRequest{
		Context: twophase.ContextOf(primary), PrimaryKey: []byte(primary), LockTs: start, CurrentTs: now, RollbackIfNotExist: rollBackIfMissing,
	}}})
	switch a := response.GetCheckTxnStatus(); {
	case err != nil:
		return Status{}, err
	case a.Error != nil: // any other error has ended the simulation
		return Status{State: Missing}, nil
	case a.LockTtl > 0:
		return Status{State: Alive}, nil
	case a.CommitVersion > 0:
		return Status{Committed, a.CommitVersion}, nil
	}
	return Status{State: RolledBack}, nil
}

func (r remote) Resolve(key string, start, commit uint64) error {
	_, err := r.send(&twophase.Request{Cmd: &tikvpb.BatchCommandsRequest_Request_ResolveLock{ResolveLock: &kvrpcpb.ResolveLockRequest{
		Context: twophase.ContextOf(key), Keys: [][]byte{[]byte(key)}, StartVersion: start, CommitVersion: commit,
	}}})
	return err
}
