package txn_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// machine sends the same commands to a store and to the model.
type machine struct {
	*store
	kv    *txn.KV
	model *model

	clock uint64             // newest timestamp
	times []uint64           // all that were given out
	begun []uint64           // start times of transactions
	ends  map[uint64]uint64  // commit times that their clients have chosen
	sent  []func(*rapid.T)   // commands, to come again
	told  map[fateOf]outcome // what clients know about the fate of transactions
}

// fateOf is a transaction on one key.
type fateOf struct {
	start uint64
	key   string
}

// outcome is a commit time, or 0 for a rollback.
type outcome uint64

var userKeys = [][]byte{[]byte("a"), []byte("a\x00"), []byte("exactly8"), []byte("exactly8 and more"), []byte("z")}

var (
	someKeys = rapid.Custom(func(rt *rapid.T) [][]byte {
		keys := rapid.Permutation(userKeys).Draw(rt, "keys")
		return keys[:rapid.IntRange(1, len(keys)).Draw(rt, "n")]
	})
	oneKey = rapid.SampledFrom(userKeys)
)

// Clients lose answers, repeat commands and send them late, in any order and while regions
// split and merge. Each answer is that of the model, and so is everything that the store holds.
func TestTransactionsAgreeWithModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		limit := rapid.SampledFrom([]int{0, 2, 1000}).Draw(rt, "locks in memory")
		m := &machine{store: newStore(rt, limit), model: newModel(), ends: map[uint64]uint64{}, told: map[fateOf]outcome{}}
		m.kv = txn.New(withoutResetTimes{m.store}, txn.Options{Env: atOnce{clockOf{env.Real(), m}}, Locks: m.locks, Now: m.scheduler})
		defer func() { require.NoError(rt, m.engine.Close()) }()
		for _, key := range userKeys {
			m.model.at(key)
		}
		m.model.at([]byte("0")) // so that the first region has a key
		m.now(rt)
		m.settle()
		rt.Repeat(map[string]func(*rapid.T){
			"begin":        func(rt *rapid.T) { m.begun = append(m.begun, m.now(rt)) },
			"split":        func(rt *rapid.T) { m.split(oneKey.Draw(rt, "at")); m.settle() },
			"merge":        m.merge,
			"lock":         m.pessimisticLock,
			"lock ":        m.pessimisticLock,
			"unlock":       m.pessimisticRollback,
			"read newest":  m.readNewest,
			"again":        m.again,
			"prewrite":     m.prewrite,
			"prewrite ":    m.prewrite, // twice as often
			"commit":       m.commit,
			"commit ":      m.commit,
			"rollback":     m.rollback,
			"cleanup":      m.cleanup,
			"status":       m.status,
			"secondaries":  m.secondaries,
			"collect":      m.collect,
			"delete range": m.deleteRange,
			"heartbeat":    m.heartbeat,
			"overwrite":    m.overwrite,
			"resolve":      m.resolve,
			"read":         m.read,
			"locks":        m.scanLocks,
			"find":         m.findStart,
			"":             m.check,
		})
		for _, at := range append(m.times, percolator.Newest) {
			for _, key := range userKeys {
				m.get(rt, txn.Read{At: at}, key)
			}
		}
	})
}

// atOnce runs a task before Go returns.
type atOnce struct{ env.Env }

func (atOnce) Go(f func()) { f() }

// clockOf shows the store the time of the machine's newest timestamp.
type clockOf struct {
	env.Env
	m *machine
}

func (c clockOf) Now() time.Time { return time.UnixMilli(int64(c.m.clock >> 18)) }

// scheduler gives the store a timestamp between those of the clients.
func (m *machine) scheduler(context.Context) (uint64, error) { return m.clock + tick/2, nil }

// settle makes the store get a timestamp for each new region, by a prewrite that writes nothing.
func (m *machine) settle() {
	for _, g := range m.regions {
		key, before := m.anyKeyOf(g), m.locks.LargestRead()
		for range 2 { // the second finds the answer
			_, _ = m.kv.Prewrite(context.Background(), refOf(g), percolator.Prewrite{Start: 1, Primary: key, Mutations: []percolator.Mutation{{Op: percolator.CheckNotExists, Key: key}}})
		}
		if m.locks.LargestRead() != before {
			m.model.raise(m.clock + tick/2)
		}
	}
}

func (m *machine) merge(rt *rapid.T) {
	if g, floor := m.store.merge(oneKey.Draw(rt, "at")); g != nil {
		for _, key := range m.model.within(clip(g.StartKey, g.EndKey, nil, nil)) {
			m.model.at(key).floor = floor
		}
		m.settle()
	}
}

// tick leaves room between timestamps, so that no calculated commit time is also allocated.
const tick = 1 << 10

// now returns a new timestamp. It is some milliseconds after the last, or in the same one.
func (m *machine) now(rt *rapid.T) uint64 {
	m.clock += tick + rapid.SampledFrom([]uint64{0, 1, 2, 3, 200}).Draw(rt, "ms")<<18
	m.times = append(m.times, m.clock)
	return m.clock
}

// anyTime returns a new timestamp, an old one, or one that is no timestamp.
func (m *machine) anyTime(rt *rapid.T) uint64 {
	switch rapid.IntRange(0, 5).Draw(rt, "which time") {
	case 0:
		return percolator.Newest
	case 1:
		return rapid.SampledFrom(m.times).Draw(rt, "old time")
	case 2, 3:
		return rapid.SampledFrom(m.times[max(0, len(m.times)-4):]).Draw(rt, "recent time")
	}
	return m.now(rt)
}

// aStart returns the start time of a transaction.
func (m *machine) aStart(rt *rapid.T) uint64 {
	if len(m.begun) == 0 {
		m.begun = append(m.begun, m.now(rt))
	}
	return rapid.SampledFrom(m.begun).Draw(rt, "transaction")
}

// send keeps a command to be repeated, and mostly carries it out. The others come late, or never.
func (m *machine) send(rt *rapid.T, command func(*rapid.T)) {
	m.sent = append(m.sent, command)
	if rapid.IntRange(0, 9).Draw(rt, "delayed") < 9 {
		command(rt)
	}
}

// inPieces lets a write take the rows of one key until the returned function is called, in half
// of all calls. The answers to the ending of locks must not depend on that.
func (m *machine) inPieces(rt *rapid.T) (end func()) {
	m.mostRows = rapid.SampledFrom([]int{0, 3}).Draw(rt, "rows of a write")
	return func() { m.mostRows = 0 }
}

func (m *machine) again(rt *rapid.T) {
	if len(m.sent) > 0 {
		rapid.SampledFrom(m.sent).Draw(rt, "command")(rt)
	}
}

// tell notes what a client now knows about the fate of a transaction on a key. It never
// hears anything else.
func (m *machine) tell(rt *rapid.T, start uint64, key []byte, fate outcome) {
	if m.model.at(key).forgotten(start) {
		return
	}
	what := fateOf{start, string(key)}
	before, known := m.told[what]
	if known {
		require.Equal(rt, before, fate, "%+v", what)
	}
	m.told[what] = fate
}

func (m *machine) prewrite(rt *rapid.T) {
	p := percolator.Prewrite{
		Start: m.aStart(rt), TTL: rapid.SampledFrom([]uint64{1, 2, 3, 5, 8, 1<<64 - 1}).Draw(rt, "ttl"), TxnSize: 5,
		Assert: rapid.Bool().Draw(rt, "assert"), Unchecked: rapid.IntRange(0, 9).Draw(rt, "unchecked") == 0,
	}
	keys, pessimistic := someKeys.Draw(rt, "keys"), rapid.IntRange(0, 3).Draw(rt, "pessimistic") == 3
	if start, held := m.holder(rt); held != nil && rapid.Bool().Draw(rt, "the locked keys") {
		p.Start, keys, pessimistic = start, held, true
	}
	if rapid.Bool().Draw(rt, "large") {
		p.MinCommit = p.Start + 1
	}
	p.Primary = keys[0]
	if p.Protocol = rapid.SampledFrom([]percolator.Protocol{percolator.TwoPhase, percolator.Async, percolator.OnePhase}).Draw(rt, "protocol"); p.Protocol != percolator.TwoPhase {
		p.MinCommit = rapid.SampledFrom([]uint64{0, m.clock + 1}).Draw(rt, "min commit")
		p.MaxCommit = rapid.SampledFrom([]uint64{0, m.clock, m.clock + 1, m.clock + 9<<18}).Draw(rt, "max commit")
		p.Secondaries = keys[1:]
	}
	for _, key := range keys {
		u := percolator.Mutation{
			Key:       key,
			Op:        rapid.SampledFrom([]percolator.Op{percolator.Put, percolator.Put, percolator.Put, percolator.Delete, percolator.LockOnly, percolator.Insert, percolator.CheckNotExists}).Draw(rt, "op"),
			Assertion: rapid.SampledFrom([]percolator.Assertion{percolator.NoAssertion, percolator.NoAssertion, percolator.Exists, percolator.NotExists}).Draw(rt, "assertion"),
		}
		if u.Op == percolator.Put || u.Op == percolator.Insert {
			u.Value = bytes.Repeat(fmt.Append(nil, p.Start), rapid.SampledFrom([]int{0, 1, mvcc.ValueInline + 1}).Draw(rt, "length"))
		}
		p.Mutations = append(p.Mutations, u)
	}
	if pessimistic {
		m.makePessimistic(rt, &p)
	}
	m.send(rt, func(rt *rapid.T) {
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			part := only(p, keys)
			got, err := m.prewriteSomehow(rt, ref, part)
			want, wantErr := m.model.prewrite(part)
			same(rt, want, wantErr, got, err)
			if got != 0 {
				m.times = append(m.times, got-1, got)
			}
			for _, key := range keys {
				if fate, known := m.told[fateOf{p.Start, string(key)}]; known && fate == 0 {
					require.Nil(rt, m.model.at(key).locked(p.Start), "transaction %d was rolled back on %q", p.Start, key)
				}
			}
		})
	})
}

// prewriteSomehow serves a prewrite by itself, or in a group as a stream does.
func (m *machine) prewriteSomehow(rt *rapid.T, ref region.Ref, p percolator.Prewrite) (uint64, error) {
	if g := m.kv.Group(); rapid.Bool().Draw(rt, "in a group") {
		outcome := g.Prewrite(p)
		if g.Execute(context.Background(), ref); outcome != nil && !errors.Is(outcome.Err, txn.ErrApart) {
			return outcome.Commit, outcome.Err
		}
	}
	return m.kv.Prewrite(context.Background(), ref, p)
}

// commit sends the commit of a transaction, once its client has chosen a time, and
// sometimes at a wrong time.
func (m *machine) commit(rt *rapid.T) {
	start, keys := m.aStart(rt), someKeys.Draw(rt, "keys")
	at, chosen := m.ends[start]
	if !chosen {
		at = m.now(rt)
		m.ends[start] = at
	}
	if rapid.IntRange(0, 9).Draw(rt, "wrong") == 0 {
		keys = keys[:1]
		at = min(start, rapid.SampledFrom(m.times).Draw(rt, "wrong time"))
		if l := m.model.at(keys[0]).locked(start); l != nil && l.MinCommit > start {
			at = l.MinCommit - 1
		}
	}
	m.send(rt, func(rt *rapid.T) {
		defer m.inPieces(rt)()
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			got, err := m.kv.Commit(context.Background(), ref, start, at, keys)
			want, wantErr := m.model.commit(start, at, keys)
			same(rt, want, wantErr, got, err)
			// The answer is about the last key, unless that had only a pessimistic lock.
			if last := slices.MaxFunc(keys, bytes.Compare); err == nil && m.model.at(last).ends[start] != 0 {
				m.tell(rt, start, last, outcome(got))
			}
		})
	})
}

func (m *machine) rollback(rt *rapid.T) {
	start, keys := m.aStart(rt), someKeys.Draw(rt, "keys")
	m.send(rt, func(rt *rapid.T) {
		defer m.inPieces(rt)()
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			err := m.kv.Rollback(context.Background(), ref, start, keys)
			same(rt, nil, m.model.rollback(start, keys), nil, err)
			for _, key := range keys {
				if err == nil {
					m.tell(rt, start, key, 0)
				}
			}
		})
	})
}

func (m *machine) cleanup(rt *rapid.T) {
	start, key, now := m.aStart(rt), oneKey.Draw(rt, "key"), m.anyTime(rt)
	if rapid.Bool().Draw(rt, "whatever its age") {
		now = 0
	}
	m.send(rt, func(rt *rapid.T) {
		err := m.kv.Cleanup(context.Background(), m.one(key), start, key, now)
		same(rt, nil, m.model.cleanup(start, key, now), nil, err)
		if err == nil {
			m.tell(rt, start, key, 0)
		}
	})
}

func (m *machine) status(rt *rapid.T) {
	c := percolator.CheckStatus{
		Primary: oneKey.Draw(rt, "key"), Start: m.aStart(rt), Caller: m.anyTime(rt), Now: m.anyTime(rt),
		RollbackIfNotExist: rapid.Bool().Draw(rt, "rollback if not exist"),
		Pessimistic:        rapid.Bool().Draw(rt, "pessimistic"),
		VerifyPrimary:      rapid.Bool().Draw(rt, "verify primary"),
		TwoPhase:           rapid.Bool().Draw(rt, "two phases"),
	}
	if start, held := m.holder(rt); held != nil && rapid.Bool().Draw(rt, "a pessimistic lock") {
		c.Start, c.Primary = start, held[0]
	}
	switch commit, chosen := m.ends[c.Start]; rapid.IntRange(0, 3).Draw(rt, "caller") {
	case 0:
		c.Caller = 0
	case 1:
		if chosen {
			c.Caller = commit // whose reader must not see the commit
		}
	}
	m.send(rt, func(rt *rapid.T) {
		got, err := m.kv.CheckStatus(context.Background(), m.one(c.Primary), c)
		want, wantErr := m.model.checkStatus(c)
		same(rt, want, wantErr, got, err)
		if err == nil && got.TTL == 0 && got.Action != percolator.LockNotExistDoNothing && got.Action != percolator.TTLExpirePessimisticRollback {
			m.tell(rt, c.Start, c.Primary, outcome(got.Commit))
		}
	})
}

func (m *machine) secondaries(rt *rapid.T) {
	start, keys := m.aStart(rt), someKeys.Draw(rt, "keys")
	m.send(rt, func(rt *rapid.T) {
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			got, err := m.kv.CheckSecondaries(context.Background(), ref, start, keys)
			same(rt, m.model.checkSecondaries(start, keys), nil, got, err)
		})
	})
}

// collect runs garbage collection on one region, at any time and whatever is locked.
func (m *machine) collect(rt *rapid.T) {
	safe, batch := rapid.SampledFrom(m.times).Draw(rt, "safe point"), rapid.IntRange(1, 5).Draw(rt, "batch")
	g := rapid.SampledFrom(m.regions).Draw(rt, "region")
	_, err := m.kv.Collect(context.Background(), refOf(g), safe, txn.CollectOptions{Batch: func() int { return batch }})
	require.NoError(rt, err)
	m.model.collect(safe, m.model.within(clip(g.StartKey, g.EndKey, nil, nil)))
	maps.DeleteFunc(m.told, func(of fateOf, _ outcome) bool { return m.model.at([]byte(of.key)).forgotten(of.start) })
}

// withoutResetTimes hides the reset times of a store, which the model does not have.
type withoutResetTimes struct{ *store }

func (s withoutResetTimes) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	view, err := s.store.Snapshot(ctx, ref, o)
	return struct{ backend.Snapshot }{view}, err
}

// deleteRange removes all that is known of one key.
func (m *machine) deleteRange(rt *rapid.T) {
	key := oneKey.Draw(rt, "key")
	if rapid.IntRange(0, 3).Draw(rt, "seldom") > 0 {
		return
	}
	require.NoError(rt, m.kv.DeleteRange(context.Background(), m.one(key), key, append(slices.Clone(key), 0)))
	m.model.keys[string(key)] = &history{ends: map[uint64]uint64{}, floor: m.model.at(key).floor}
	maps.DeleteFunc(m.told, func(of fateOf, _ outcome) bool { return of.key == string(key) })
}

// overwrite sends short transactions to one key. After many of them, scans have to seek.
func (m *machine) overwrite(rt *rapid.T) {
	u := percolator.Mutation{Key: oneKey.Draw(rt, "key"), Op: rapid.SampledFrom([]percolator.Op{percolator.Put, percolator.Delete, percolator.LockOnly}).Draw(rt, "op")}
	for range rapid.SampledFrom([]int{1, 1, 2, 36}).Draw(rt, "transactions") {
		p := percolator.Prewrite{Start: m.now(rt), Primary: u.Key, TTL: 1, Mutations: []percolator.Mutation{u}}
		err := errOf(m.kv.Prewrite(context.Background(), m.one(u.Key), p))
		same(rt, nil, errOf(m.model.prewrite(p)), nil, err)
		if err != nil {
			return
		}
		got, err := m.kv.Commit(context.Background(), m.one(u.Key), p.Start, m.now(rt), [][]byte{u.Key})
		want, wantErr := m.model.commit(p.Start, m.clock, [][]byte{u.Key})
		same(rt, want, wantErr, got, err)
	}
}

func (m *machine) heartbeat(rt *rapid.T) {
	start, key, ttl := m.aStart(rt), oneKey.Draw(rt, "key"), rapid.Uint64Range(0, 20).Draw(rt, "ttl")
	minCommit := rapid.SampledFrom([]uint64{0, 0, start + 1, m.clock}).Draw(rt, "min commit")
	m.send(rt, func(rt *rapid.T) {
		got, err := m.kv.Heartbeat(context.Background(), m.one(key), start, key, ttl, minCommit)
		want, wantErr := m.model.heartbeat(start, key, ttl, minCommit)
		same(rt, want, wantErr, got, err)
	})
}

// fate returns what a client may have heard of a transaction: nobody hears that a committed
// one was rolled back.
func (m *machine) fate(start uint64, rolledBack bool) (commit uint64) {
	if !rolledBack {
		commit = m.ends[start]
	}
	for _, key := range userKeys {
		commit = max(commit, m.model.at(key).ends[start])
	}
	for _, key := range userKeys {
		if l := m.model.at(key).locked(start); l != nil && commit%tick != 0 {
			return 0
		}
	}
	return commit
}

// resolve ends the locks of transactions as a client does that has asked for their fate:
// on some keys, or in whole regions.
func (m *machine) resolve(rt *rapid.T) {
	var ended []txn.Resolution
	for range rapid.IntRange(1, 2).Draw(rt, "transactions") {
		start := m.aStart(rt)
		commit := m.fate(start, rapid.Bool().Draw(rt, "roll back"))
		if !slices.ContainsFunc(ended, func(r txn.Resolution) bool { return r.Start == start }) {
			ended = append(ended, txn.Resolution{Start: start, Commit: commit})
		}
	}
	defer m.inPieces(rt)()
	resolve, decided := m.kv.ResolveLocks, rapid.Bool().Draw(rt, "decided")
	if decided {
		resolve = m.kv.ResolveDecided
	}
	if rapid.Bool().Draw(rt, "whole regions") {
		m.each(userKeys, func(ref region.Ref, keys [][]byte) {
			var want error
			for _, e := range ended {
				if want == nil {
					want = m.model.resolveLocks(e, keys, decided)
				}
			}
			same(rt, nil, want, nil, resolve(context.Background(), ref, ended, nil))
		})
		return
	}
	m.each(someKeys.Draw(rt, "keys"), func(ref region.Ref, keys [][]byte) {
		err := resolve(context.Background(), ref, ended[:1], keys)
		same(rt, nil, m.model.resolve(ended[0], keys, decided), nil, err)
	})
}

func (m *machine) get(rt *rapid.T, r txn.Read, key []byte) {
	p, found, err := m.kv.Get(context.Background(), m.one(key), r, key)
	if old := m.model.tooOld(r.At, key); old != nil {
		same(rt, nil, old, nil, err)
		return
	}
	want, wantFound := m.model.get(r, key)
	if want.Locked != nil {
		same(rt, nil, want.Locked, nil, err)
		return
	}
	require.NoError(rt, err)
	require.Equal(rt, wantFound, found)
	if found {
		require.Equal(rt, show(want), show(p))
	}
}

func (m *machine) read(rt *rapid.T) {
	r := txn.Read{At: m.anyTime(rt), ReadCommitted: rapid.IntRange(0, 4).Draw(rt, "read committed") == 0}
	for range rapid.IntRange(0, 2).Draw(rt, "known transactions") {
		if start := m.aStart(rt); rapid.Bool().Draw(rt, "committed") {
			r.Committed = append(r.Committed, start)
		} else {
			r.Resolved = append(r.Resolved, start)
		}
	}
	m.get(rt, r, oneKey.Draw(rt, "key"))

	m.each(someKeys.Draw(rt, "keys"), func(ref region.Ref, keys [][]byte) {
		got, err := m.kv.BatchGet(context.Background(), ref, r, keys)
		var want []txn.Pair
		for _, key := range keys {
			if p, found := m.model.get(r, key); found {
				want = append(want, p)
			}
		}
		same(rt, want, m.model.tooOld(r.At, keys[0]), got, err)
	})

	s := txn.Scan{Limit: rapid.Uint32Range(1, 6).Draw(rt, "limit"), Reverse: rapid.Bool().Draw(rt, "reverse"), KeyOnly: rapid.Bool().Draw(rt, "key only")}
	s.Step = rapid.SampledFrom([]uint32{0, 0, 0, 1, 2}).Draw(rt, "step")
	lower, upper := m.bounds(rt)
	if s.Start, s.End = lower, upper; s.Reverse {
		s.Start, s.End = upper, lower
	}
	for _, g := range m.regions {
		got, err := m.kv.Scan(context.Background(), refOf(g), r, s)
		if old := m.model.tooOld(r.At, m.anyKeyOf(g)); old != nil {
			same(rt, nil, old, nil, err)
			continue
		}
		if !begins(g.StartKey, g.EndKey, s) {
			if s.Reverse && len(s.Start) == 0 {
				require.ErrorContains(rt, err, "reverse scan has no upper bound")
			} else {
				require.ErrorAs(rt, err, new(*region.KeyNotInRegion))
			}
			continue
		}
		require.NoError(rt, err)
		from, to := clip(g.StartKey, g.EndKey, lower, upper)
		same(rt, m.model.scan(r, s, from, to), nil, got, nil)
	}
}

// anyKeyOf returns a key that has the floor of a region.
func (m *machine) anyKeyOf(g *metapb.Region) []byte {
	return m.model.within(clip(g.StartKey, g.EndKey, nil, nil))[0]
}

// bounds returns two bounds in order; either may be empty.
func (m *machine) bounds(rt *rapid.T) (lower, upper []byte) {
	bound := rapid.SampledFrom(append(slices.Clone(userKeys), nil))
	if lower, upper = bound.Draw(rt, "lower"), bound.Draw(rt, "upper"); len(upper) > 0 && bytes.Compare(lower, upper) > 0 {
		return upper, lower
	}
	return lower, upper
}

// begins reports whether a scan begins in the region [start, end), whose bounds are encoded.
func begins(start, end []byte, s txn.Scan) bool {
	first, _ := mvcc.DecodeKey(start)
	last, _ := mvcc.DecodeKey(end)
	if s.Reverse {
		return len(last) == 0 && len(s.Start) == 0 || len(s.Start) > 0 && bytes.Compare(first, s.Start) <= 0 &&
			(len(last) == 0 || bytes.Compare(s.Start, last) <= 0)
	}
	return bytes.Compare(first, s.Start) <= 0 && (len(last) == 0 || bytes.Compare(s.Start, last) <= 0)
}

// clip returns the part of [lower, upper) that is in the region [start, end), whose
// bounds are encoded. All bounds of the result are user keys.
func clip(start, end, lower, upper []byte) (from, to []byte) {
	first, _ := mvcc.DecodeKey(start)
	last, _ := mvcc.DecodeKey(end)
	if bytes.Compare(first, lower) > 0 {
		lower = first
	}
	if len(upper) == 0 || len(last) > 0 && bytes.Compare(last, upper) < 0 {
		upper = last
	}
	if len(upper) > 0 && bytes.Compare(lower, upper) > 0 {
		upper = lower
	}
	return lower, upper
}

func (m *machine) scanLocks(rt *rapid.T) {
	upTo, limit := m.anyTime(rt), rapid.Uint32Range(0, 3).Draw(rt, "limit")
	lower, upper := m.bounds(rt)
	for _, g := range m.regions {
		got, err := m.kv.ScanLocks(context.Background(), refOf(g), upTo, lower, upper, limit)
		if len(lower) > 0 && !begins(g.StartKey, g.EndKey, txn.Scan{Start: lower}) {
			require.ErrorAs(rt, err, new(*region.KeyNotInRegion))
			continue
		}
		require.NoError(rt, err)
		from, to := clip(g.StartKey, g.EndKey, lower, upper)
		same(rt, m.model.scanLocks(upTo, limit, from, to), nil, got, nil)
	}
}

// findStart looks for any key that a transaction has a row of.
func (m *machine) findStart(rt *rapid.T) {
	start := m.aStart(rt)
	for _, g := range m.regions {
		key, _, found, err := m.kv.FindStart(context.Background(), refOf(g), start)
		require.NoError(rt, err)
		known := slices.DeleteFunc(m.model.within(clip(g.StartKey, g.EndKey, nil, nil)), func(key []byte) bool {
			_, ended := m.model.at(key).ends[start]
			return !ended && m.model.at(key).locked(start) == nil
		})
		require.Equal(rt, len(known) > 0, found)
		if found {
			require.Contains(rt, known, key)
		}
	}
}

// check compares all that the store holds with the model.
func (m *machine) check(rt *rapid.T) {
	for _, key := range userKeys {
		holds(rt, m.model, m.kv, m.one(key), key)
		m.checkPessimistic(rt, key)
	}
	require.Equal(rt, m.model.largest, m.locks.LargestRead())

	view := m.locks.View()
	if view.Complete(nil, nil) {
		require.Equal(rt, locksOf(rt, m.engine), locksIn(view))
	}
}

func locksIn(v memlock.View) (found []memlock.Lock) {
	v.Scan(nil, nil, false, func(l memlock.Lock) bool {
		found = append(found, l)
		return true
	})
	return found
}

// locksOf returns the locks that an engine holds.
func locksOf(t require.TestingT, e engine.Engine) []memlock.Lock {
	table := memlock.NewTable(1 << 20)
	require.NoError(t, table.Load(e))
	return locksIn(table.View())
}
