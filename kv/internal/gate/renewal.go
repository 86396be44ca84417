package gate

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Expiry continues in a full keyspace, so renewals must continue too, or every lock and session
// would end. A renewal puts a value with a time to live over a value that has one and is not smaller.
//
// Renewals do not use the margin, because they would exhaust it sooner or later. Their old versions
// take space only until they are collected, so a limit on their rate also limits that space.
const (
	renewalBytesPerSecond = 64 << 10
	renewalBurstBytes     = 8 << 20 // more than the largest value

	// A renewed value may grow up to this size, for example because it contains a counter.
	smallValueBytes = 256
)

// Values are the layers in which a Gate looks up what a put would replace.
type Values struct {
	Raw, RawV2 *raw.KV
	Txn        *txn.KV
}

// putsExpire reports whether all puts of a command have a time to live.
func putsExpire(m Message) bool {
	switch m := m.(type) {
	case *kvrpcpb.PrewriteRequest:
		return !slices.ContainsFunc(m.Mutations, func(m *kvrpcpb.Mutation) bool {
			return puts(m) && m.GetOp() != extpb.OpExpiringPut
		})
	case *kvrpcpb.RawBatchPutRequest:
		if len(m.Ttls) > 0 {
			return !slices.Contains(m.Ttls, 0)
		}
	}
	put, ok := m.(interface{ GetTtl() uint64 })
	return ok && put.GetTtl() != 0
}

// admitsRenewal reports whether a request for the full keyspace k only renews keys, within the rate.
func (a *admission) admitsRenewal(ctx context.Context, k *keyspace.Keyspace) (bool, error) {
	if !a.request.expires {
		return false, nil
	}

	switch m := a.message.(type) {
	case *kvrpcpb.RawPutRequest:
		return a.renewsRaw(ctx, m.Cf, &kvrpcpb.KvPair{Key: m.Key, Value: m.Value})
	case *kvrpcpb.RawCASRequest:
		return a.renewsRaw(ctx, m.Cf, &kvrpcpb.KvPair{Key: m.Key, Value: m.Value})
	case *kvrpcpb.RawBatchPutRequest:
		return a.renewsRaw(ctx, m.Cf, m.Pairs...)
	}

	if renews, err := a.renewsTxn(ctx); !renews || err != nil {
		return false, err
	}
	cost, _ := marginClaim(k, a.request.prewrite)
	limiter, _ := a.renewals.LoadOrStore(k.ID, rate.NewLimiter(renewalBytesPerSecond, renewalBurstBytes))
	return limiter.(*rate.Limiter).AllowN(time.Now(), int(cost)), nil
}

// renewsRaw needs no limit on the rate, because raw keys have no old versions.
func (a *admission) renewsRaw(ctx context.Context, cf string, pairs ...*kvrpcpb.KvPair) (bool, error) {
	values := a.o.Values.Raw
	if a.request.V2 {
		values = a.o.Values.RawV2
	}

	for _, p := range pairs {
		seconds, _, err := values.TTL(ctx, a.ref, cf, p.GetKey())
		if err != nil || seconds == 0 {
			return false, err
		}
		old, _, err := values.Get(ctx, a.ref, cf, p.GetKey())
		if err != nil || grows(old, p.GetValue()) {
			return false, err
		}
	}
	return true, nil
}

func (a *admission) renewsTxn(ctx context.Context) (bool, error) {
	view, err := a.o.Values.Txn.View(ctx, a.ref, percolator.Newest, nil)
	if err != nil {
		return false, err
	}
	defer view.Close()

	for _, m := range a.request.prewrite.GetMutations() {
		if !puts(m) {
			continue
		}
		old, _, err := view.Get(txn.Read{At: percolator.Newest, ReadCommitted: true}, m.GetKey())
		if err != nil || old.Deadline == 0 || grows(old.Value, m.GetValue()) {
			return false, err
		}
	}
	return true, nil
}

func grows(old, next []byte) bool { return len(next) > max(len(old), smallValueBytes) }
