package surrealdb

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// txn is an optimistic transaction. Its reads do not see its own writes.
type txn struct {
	*client
	start     uint64
	began     time.Time
	twoPhases bool   // asks neither for async commit nor for one phase
	lockWaits int    // how often a request waits for a live lock
	forUpdate uint64 // the time of its newest pessimistic lock, if it has one

	committed uint64 // by the prewrites
	onePhase  bool   // has left no locks

	keys      []string // in the order of their writes; the first is the primary
	mutations map[string]*kvrpcpb.Mutation
}

type pair struct{ key, value string }

func (c *client) begin(ctx context.Context) (*txn, error) {
	began := time.Now()
	start, err := c.now(ctx)
	return &txn{client: c, start: start, began: began, lockWaits: 10, mutations: map[string]*kvrpcpb.Mutation{}}, err
}

func (t *txn) write(op kvrpcpb.Op, key, value string) {
	if t.mutations[key] == nil {
		t.keys = append(t.keys, key)
	}
	t.mutations[key] = &kvrpcpb.Mutation{Op: op, Key: []byte(key), Value: []byte(value)}
}

func (t *txn) put(key, value string) { t.write(kvrpcpb.Op_Put, key, value) }

func (t *txn) delete(key string) { t.write(kvrpcpb.Op_Del, key, "") }

func (t *txn) get(ctx context.Context, key string) (value string, found bool, err error) {
	answer, err := at(ctx, t.client, key, func(r *region) (response, error) {
		return t.unlocked(ctx, func() (response, error) {
			return r.KvGet(ctx, &kvrpcpb.GetRequest{Context: r.context, Key: []byte(key), Version: t.start})
		})
	})
	if err != nil {
		return "", false, err
	}
	got := answer.(*kvrpcpb.GetResponse)
	return string(got.Value), !got.NotFound, nil
}

func (t *txn) batchGet(ctx context.Context, keys ...string) ([]pair, error) {
	return sortedPairs(t.eachKey(ctx, keys, func(r *region, keys [][]byte) (response, error) {
		return t.unlocked(ctx, func() (response, error) {
			return r.KvBatchGet(ctx, &kvrpcpb.BatchGetRequest{Context: r.context, Keys: keys, Version: t.start})
		})
	}))
}

type scan struct {
	span
	limit            int
	reverse, keyOnly bool
}

func (t *txn) scan(ctx context.Context, s scan) ([]pair, error) {
	pairs, err := sortedPairs(t.each(ctx, s.span, 0, func(r *region, part span) (response, error) {
		if s.reverse {
			part.start, part.end = part.end, part.start
		}
		return t.unlocked(ctx, func() (response, error) {
			return r.KvScan(ctx, &kvrpcpb.ScanRequest{
				Context: r.context, StartKey: []byte(part.start), EndKey: []byte(part.end), Version: t.start,
				Limit: uint32(s.limit), Reverse: s.reverse, KeyOnly: s.keyOnly,
			})
		})
	}))
	if s.reverse {
		slices.Reverse(pairs)
	}
	return pairs[:min(len(pairs), s.limit)], err
}

func sortedPairs(responses []response, err error) (pairs []pair, _ error) {
	for _, r := range responses {
		for _, p := range r.(interface{ GetPairs() []*kvrpcpb.KvPair }).GetPairs() {
			pairs = append(pairs, pair{string(p.Key), string(p.Value)})
		}
	}
	slices.SortFunc(pairs, byKey)
	return pairs, err
}

func byKey(a, b pair) int { return strings.Compare(a.key, b.key) }

// commit ends the transaction. After a failure it rolls back, as SurrealDB does.
func (t *txn) commit(ctx context.Context) error {
	err := t.prewrite(ctx, t.keys...)
	commit, rest := t.committed, t.keys
	if err == nil && t.twoPhases {
		commit, err = t.commitPrimary(ctx)
		rest = rest[1:]
	}
	switch {
	case err == nil && t.onePhase:
		return nil
	case err == nil:
		return t.commitKeys(ctx, commit, rest...)
	}
	if failed := t.rollback(ctx); failed != nil {
		return errors.New("rollback: " + failed.Error()) // not to be retried
	}
	return err
}

// prewrite locks some of the keys for 3 s. Every request names all secondaries, and claims
// the largest size.
func (t *txn) prewrite(ctx context.Context, keys ...string) error {
	ttl := 3000 + uint64(time.Since(t.began).Milliseconds())
	responses, err := t.eachKey(ctx, keys, func(r *region, keys [][]byte) (response, error) {
		req := &kvrpcpb.PrewriteRequest{
			Context: r.context, PrimaryLock: []byte(t.keys[0]), StartVersion: t.start, LockTtl: ttl, TxnSize: math.MaxUint64,
			UseAsyncCommit: !t.twoPhases, TryOnePc: !t.twoPhases && len(keys) == len(t.keys),
		}
		for _, key := range keys {
			req.Mutations = append(req.Mutations, t.mutations[string(key)])
		}
		if req.ForUpdateTs = t.forUpdate; t.forUpdate != 0 {
			req.PessimisticActions = slices.Repeat([]kvrpcpb.PrewriteRequest_PessimisticAction{kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK}, len(t.keys))
		}
		for _, key := range t.keys[1:] {
			req.Secondaries = append(req.Secondaries, []byte(key))
		}
		return t.unlocked(ctx, func() (response, error) { return r.KvPrewrite(ctx, req) })
	})
	if err != nil || t.twoPhases {
		return err
	}
	t.onePhase = len(responses) == 1 && len(keys) == len(t.keys)
	for _, r := range responses {
		answer := r.(*kvrpcpb.PrewriteResponse)
		commit := answer.MinCommitTs
		if t.onePhase {
			commit = answer.OnePcCommitTs
		}
		if commit <= t.start || !t.onePhase && answer.OnePcCommitTs != 0 {
			return fmt.Errorf("the client cannot fall back to two phases: %v", answer)
		}
		t.committed = max(t.committed, commit)
	}
	return nil
}

func (t *txn) commitPrimary(ctx context.Context) (uint64, error) {
	for {
		commit, err := t.now(ctx)
		if err == nil {
			err = t.commitKeys(ctx, commit, t.keys[0])
		}
		if e := (keyError{}); !errors.As(err, &e) || e.CommitTsExpired == nil {
			return commit, err
		}
	}
}

func (t *txn) commitKeys(ctx context.Context, commit uint64, keys ...string) error {
	_, err := t.eachKey(ctx, keys, func(r *region, keys [][]byte) (response, error) {
		answer, err := r.KvCommit(ctx, &kvrpcpb.CommitRequest{Context: r.context, Keys: keys, StartVersion: t.start, CommitVersion: commit})
		return answer, refusal(answer, err)
	})
	return err
}

func (t *txn) rollback(ctx context.Context) error {
	if t.forUpdate != 0 {
		return t.unlock(ctx, t.keys)
	}
	_, err := t.eachKey(ctx, t.keys, func(r *region, keys [][]byte) (response, error) {
		answer, err := r.KvBatchRollback(ctx, &kvrpcpb.BatchRollbackRequest{Context: r.context, Keys: keys, StartVersion: t.start})
		return answer, refusal(answer, err)
	})
	return err
}

// heartbeat lets the locks live for 20 s more, and returns their TTL.
func (t *txn) heartbeat(ctx context.Context) (time.Duration, error) {
	answer, err := at(ctx, t.client, t.keys[0], func(r *region) (*kvrpcpb.TxnHeartBeatResponse, error) {
		return r.KvTxnHeartBeat(ctx, &kvrpcpb.TxnHeartBeatRequest{
			Context: r.context, PrimaryLock: []byte(t.keys[0]), StartVersion: t.start, AdviseLockTtl: 20_000 + uint64(time.Since(t.began).Milliseconds()),
		})
	})
	return time.Duration(answer.GetLockTtl()) * time.Millisecond, refusal(answer, err)
}

// conflicted reports whether an application may run a failed transaction again.
func conflicted(err error) bool {
	var e keyError
	return errors.Is(err, errLocked) || errors.As(err, &e) && (e.Conflict != nil || e.Retryable != "")
}
