package gate

import (
	"bytes"
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Many applications cannot delete without a small put, for example to a counter. A full keyspace
// admits such puts within a margin, which each store counts for itself.
//
// A prewrite has only the keys of one region, so it may not show whether its transaction deletes.
// The prewrite of the primary key decides, because nothing commits without it. If that deletes
// nothing, but there may be others, it can use only the first half of the margin. So transactions
// that only put stop committing while deletions still have a margin.
const (
	marginDivisor        = 20 // of the quota
	minMargin, maxMargin = 1 << 20, 1 << 30

	// smallPutBytes limits the keys and values that one prewrite puts. It is the size at which
	// client-go divides a large transaction.
	smallPutBytes = 16 << 10

	// A put takes more space than its key and value: the key is encoded and may be in two rows,
	// each with a timestamp.
	keyCopies, putOverhead = 3, 64
)

// needsMargin reports whether a request that Decide allows in k must also pass useMargin.
func needsMargin(k *keyspace.Keyspace, r Request) bool { return k.Full && r.Op == Put }

// marginClaim returns the bytes that a prewrite takes from the margin of k, and how much of the
// margin may be used afterwards. The limit is 0 if the margin is not for this request.
func marginClaim(k *keyspace.Keyspace, p *kvrpcpb.PrewriteRequest) (cost, limit uint64) {
	size, deletes, primary := 0, false, false
	for _, m := range p.GetMutations() {
		if puts(m) {
			size += len(m.GetKey()) + len(m.GetValue())
			cost += uint64(keyCopies*len(m.GetKey()) + len(m.GetValue()) + putOverhead)
		}
		deletes = deletes || m.GetOp() == kvrpcpb.Op_Del
		primary = primary || bytes.Equal(m.GetKey(), p.PrimaryLock)
	}

	margin := min(max(k.Quota.Bytes/marginDivisor, minMargin), maxMargin)
	switch {
	case p == nil || size >= smallPutBytes:
		return cost, 0
	case deletes || !primary:
		return cost, margin
	case putsExpire(p): // such as the lock of a job that deletes data
		return cost, margin / 2
	case p.TryOnePc || p.UseAsyncCommit && len(p.Secondaries) < countLocks(p): // it is the whole transaction
		return cost, 0
	}
	return cost, margin / 2
}

// countLocks returns the number of keys that a prewrite locks.
func countLocks(p *kvrpcpb.PrewriteRequest) (n int) {
	for _, m := range p.Mutations {
		if m.GetOp() != kvrpcpb.Op_CheckNotExists {
			n++
		}
	}
	return n
}

// checkFull rejects a put to a full keyspace, unless the margin is meant for it or it may be a renewal.
func checkFull(k *keyspace.Keyspace, r Request) error {
	if _, limit := marginClaim(k, r.prewrite); limit > 0 || r.expires {
		return nil
	}
	return overQuota(k)
}

func overQuota(k *keyspace.Keyspace) error {
	return keyspace.OverQuota.Errorf("%s has exceeded its quota of %d bytes: delete keys, or raise it with flotilla keyspace quota",
		nameOf(k), k.Quota.Bytes)
}

// useMargin takes a request's bytes from the margin, unless it is a renewal. They stay taken if the
// transaction fails.
func (a *admission) useMargin(ctx context.Context, k *keyspace.Keyspace) error {
	if admitted, err := a.admitsRenewal(ctx, k); admitted || err != nil {
		return err
	}

	cost, limit := marginClaim(k, a.request.prewrite)
	switch {
	case limit == 0:
		return overQuota(k)
	case a.o.UseMargin != nil && a.o.UseMargin(k.ID, cost, limit):
		return nil
	}
	return keyspace.OverQuota.Errorf("%s has exceeded its quota of %d bytes, and the margin for small puts: "+
		"delete keys without putting any, or raise the quota with flotilla keyspace quota", nameOf(k), k.Quota.Bytes)
}
