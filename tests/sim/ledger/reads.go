package ledger

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The ledger judges each read when a store answers it. The answer must show the newest commit at or
// before the read's time, and that time must not be below the region's floor. Ledger.decide rules
// out that another commit follows below it.

func (l *Ledger) onGet(in *Arrival, q *kvrpcpb.GetRequest, a *kvrpcpb.GetResponse) {
	if q.Version == percolator.Newest {
		l.onNewest(q.Key, in.commits[0], a.Value)
	} else {
		l.onValue(in, string(q.Key), q.Version, a.Value)
	}
}

// onNewest judges a read of the newest version. It shows the last of the commits before its arrival, or a later one.
func (l *Ledger) onNewest(key []byte, before int, value []byte) {
	commits := l.key(string(key)).commits[max(before-1, 0):]
	if (before > 0 || len(value) > 0) && !slices.ContainsFunc(commits, func(w *write) bool { return bytes.Equal(w.value, value) }) {
		l.world.Fail("a read of the newest version of %q returns %.20q, which is not the last of %d commits", key, value, before)
	}
}

func (l *Ledger) onBatchGet(in *Arrival, q *kvrpcpb.BatchGetRequest, pairs []*kvrpcpb.KvPair) {
	keys := make([]string, len(q.Keys))
	for i, key := range q.Keys {
		keys[i] = string(key)
	}
	l.onPairs(in, keys, q.Version, pairs)
}

func (l *Ledger) onScan(in *Arrival, q *kvrpcpb.ScanRequest, pairs []*kvrpcpb.KvPair) {
	from, to := string(q.StartKey), string(q.EndKey)
	if q.Reverse {
		from, to = to, from
	}
	if n := len(pairs); n > 0 && n == int(q.Limit) {
		if last := string(pairs[n-1].Key); q.Reverse {
			from = last
		} else {
			to = last + "\x00"
		}
	}

	keys := l.keysIn(in.region, from, to)
	if q.KeyOnly {
		l.onValidation(in, q, keys, pairs)
	} else {
		l.onPairs(in, keys, q.Version, pairs)
	}
}

// onValidation judges the scan with which a serializable commit looks for phantoms. No other scan of
// a run omits the values. It first passes its own transaction, which commits at the time of the scan,
// so it does not count as a read of that transaction's keys.
func (l *Ledger) onValidation(in *Arrival, q *kvrpcpb.ScanRequest, keys []string, pairs []*kvrpcpb.KvPair) {
	own := l.known[q.Context.ResolvedLocks[0]]
	keys = slices.DeleteFunc(keys, func(key string) bool { return own.writes[key] != nil })

	var withValues []*kvrpcpb.KvPair
	for _, p := range pairs {
		value := []byte("some value")
		if w := l.key(string(p.Key)).at(q.Version); w != nil && len(w.value) > 0 {
			value = w.value
		}
		withValues = append(withValues, &kvrpcpb.KvPair{Key: p.Key, Value: value, Error: p.Error})
	}
	l.onPairs(in, keys, q.Version, withValues)
}

// onScanLock counts a scan of locks as a read of the keys that have none. The keys of a run are too
// few to fill a page.
func (l *Ledger) onScanLock(in *Arrival, q *kvrpcpb.ScanLockRequest, locks []*kvrpcpb.LockInfo) {
	for _, key := range l.keysIn(in.region, string(q.StartKey), string(q.EndKey)) {
		if !slices.ContainsFunc(locks, func(held *kvrpcpb.LockInfo) bool { return string(held.Key) == key }) {
			l.keys[key].read = max(l.keys[key].read, q.MaxVersion)
		}
	}
}

// keysIn returns the known keys of a region in [from, to); an empty to is the end. It returns none
// if the region is nil.
func (l *Ledger) keysIn(r *metapb.Region, from, to string) (keys []string) {
	first, _ := slices.BinarySearch(l.sorted, from)
	for _, key := range l.sorted[first:] {
		if r != nil && (to == "" || key < to) && region.Contains(r, mvcc.EncodeKey([]byte(key))) {
			keys = append(keys, key)
		}
	}
	return keys
}

// onPairs judges the answer to a read of some keys. The client repeats a read that has met a lock.
func (l *Ledger) onPairs(in *Arrival, keys []string, at uint64, pairs []*kvrpcpb.KvPair) {
	values := make(map[string][]byte, len(pairs))
	for _, p := range pairs {
		if p.Error != nil {
			return
		}
		values[string(p.Key)] = p.Value
	}
	for _, key := range keys {
		l.onValue(in, key, at, values[key])
	}
}

// onValue judges the read of one key. An empty value means that the key is absent.
func (l *Ledger) onValue(in *Arrival, key string, at uint64, value []byte) {
	if at < in.floor {
		l.world.Fail("a read of %q at %d is served below the region's floor %d", key, at, in.floor)
	}
	k, want := l.key(key), []byte(nil)
	if w := k.at(at); w != nil {
		want = w.value
	}
	if !bytes.Equal(value, want) {
		l.world.Fail("a read of %q at %d returns %.20q, and not %.20q", key, at, value, want)
	}
	k.read = max(k.read, at)
}
