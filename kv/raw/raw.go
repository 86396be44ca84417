package raw

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options configures a KV. The zero value is usable.
type Options struct {
	Env    env.Env // its clock decides expiry
	Limits request.Limits
	Room   request.Room // memory for large responses; nil means unlimited

	// Date tells the time from which a new time to live counts. nil means Env.
	Date interface{ Now() time.Time }

	// Encoded stores each row under mvcc.EncodeKey of its key, as the keyspaces of API V2 need. The
	// bounds of regions must then be encoded keys.
	Encoded bool
}

// KV serves raw requests. Its methods may be called from any goroutine.
type KV struct {
	backend backend.Backend
	latches *latch.Latches
	env     env.Env
	date    interface{ Now() time.Time }
	limits  request.Limits
	room    request.Room
	encoded bool
}

// New returns a KV over a backend.
func New(b backend.Backend, o Options) *KV {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Date == nil {
		o.Date = o.Env
	}
	if o.Limits == (request.Limits{}) {
		o.Limits = request.DefaultLimits()
	}
	kv := &KV{backend: b, latches: latch.New(o.Env), env: o.Env, date: o.Date, limits: o.Limits, room: o.Room, encoded: o.Encoded}
	if o.Encoded {
		kv.backend = decoding{b, kv}
	}
	return kv
}

// answer returns the size counter for a new response. The caller must call Done.
func (kv *KV) answer() request.Answer { return request.NewAnswer(kv.limits.AnswerBytes, kv.room) }

// Pair is a row of an answer.
type Pair struct{ Key, Value []byte }

// Get returns the value of key; found is false when it is absent.
func (kv *KV) Get(ctx context.Context, ref region.Ref, cf string, key []byte) (value []byte, found bool, err error) {
	view, err := kv.View(ctx, ref)
	if err != nil {
		return nil, false, err
	}
	defer view.Close()
	return view.Get(cf, key)
}

// BatchGet returns the rows that exist, in the order of keys.
func (kv *KV) BatchGet(ctx context.Context, ref region.Ref, cf string, keys [][]byte) ([]Pair, error) {
	if err := kv.limits.CheckKeys(keys); err != nil {
		return nil, err
	}
	view, err := kv.View(ctx, ref)
	if err != nil {
		return nil, err
	}
	defer view.Close()

	pairs := make([]Pair, 0, min(len(keys), kv.limits.BatchKeys))
	size := kv.answer()
	defer size.Done()
	for _, k := range keys {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		value, found, err := view.Get(cf, k)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if err := size.Add(k, value); err != nil {
			return nil, err
		}
		pairs = append(pairs, Pair{Key: k, Value: value})
	}
	return pairs, nil
}

// TTL returns how many seconds the key has left, 0 if it does not expire.
func (kv *KV) TTL(ctx context.Context, ref region.Ref, cf string, key []byte) (seconds uint64, found bool, err error) {
	view, err := kv.View(ctx, ref)
	if err != nil {
		return 0, false, err
	}
	defer view.Close()
	_, expiry, found, err := view.get(cf, key)
	return view.clock.left(expiry), found, err
}

// View answers several reads of one region from one state. It must be closed.
type View struct {
	kv       *KV
	snapshot backend.Snapshot
	clock    clock
}

// View takes a linearizable view of the region.
func (kv *KV) View(ctx context.Context, ref region.Ref) (*View, error) {
	s, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
	if err != nil {
		return nil, err
	}
	return &View{kv: kv, snapshot: s, clock: clockAt(kv.env.Now())}, nil
}

// Get returns the value of key in the view.
func (v *View) Get(cf string, key []byte) (value []byte, found bool, err error) {
	value, _, found, err = v.get(cf, key)
	if err != nil {
		return nil, false, err
	}
	if err := request.CheckRoom(v.kv.room, value); err != nil {
		return nil, false, err
	}
	return value, found, nil
}

// Close releases the view.
func (v *View) Close() { v.snapshot.Close() }

func (v *View) get(cf string, key []byte) (value []byte, expiry uint64, found bool, err error) {
	if err := checkFamily(cf); err != nil {
		return nil, 0, false, err
	}
	if err := v.kv.limits.CheckKey(key); err != nil {
		return nil, 0, false, err
	}
	row := v.kv.stored(key)
	if r := v.snapshot.Region(); !region.Contains(r, row) {
		return nil, 0, false, &region.KeyNotInRegion{Key: key, Region: r}
	}
	stored, found, err := v.snapshot.Get(engine.Raw, row)
	if err != nil || !found {
		return nil, 0, false, err
	}
	value, expiry, err = DecodeValue(stored)
	if err != nil || v.clock.expired(expiry) {
		return nil, 0, false, err
	}
	return value, expiry, true, nil
}
