package txn_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// model is what a store should know and answer: TiKV's protocol for transactions, as plainly as it
// can be written, and not after the executor.
type model struct {
	keys    map[string]*history
	largest uint64 // time that anybody has read at
}

// history is all that has happened to a key.
type history struct {
	lock     *mvcc.Lock // nil: none. The value stands in it, however long it is
	versions []txn.Pair // the newest first; a removal has no value
	ends     map[uint64]uint64
	// ends has the commit time of each transaction that has ended here, 0 for those
	// that were rolled back.
	floor uint64
}

func newModel() *model { return &model{keys: map[string]*history{}} }

func (m *model) at(key []byte) *history {
	h := m.keys[string(key)]
	if h == nil {
		h = &history{ends: map[uint64]uint64{}}
		m.keys[string(key)] = h
	}
	return h
}

// errTime is any error about a time that makes no sense.
var errTime = errors.New("time makes no sense")

func (m *model) raise(ts uint64) {
	if ts != percolator.Newest {
		m.largest = max(m.largest, ts)
	}
}

// locked returns the lock that a transaction has on a key.
func (h *history) locked(start uint64) *mvcc.Lock {
	if h.lock != nil && h.lock.Start == start {
		return h.lock
	}
	return nil
}

// end ends a transaction on a key: at commit, or by a rollback when that is 0.
func (h *history) end(start, commit uint64) {
	if was, ended := h.ends[start]; ended && was != commit {
		panic("a transaction ends once")
	}
	h.ends[start] = commit
	l := h.locked(start)
	if l == nil {
		return
	}
	h.lock = nil
	if commit != 0 && l.Kind != mvcc.LockOnly {
		h.versions = append(h.versions, txn.Pair{Value: l.Value, Commit: commit})
		slices.SortFunc(h.versions, func(a, b txn.Pair) int { return cmp.Compare(b.Commit, a.Commit) })
	}
}

// version returns the newest value at a time; nil when there is none.
func (h *history) version(at uint64) txn.Pair {
	for _, v := range h.versions {
		if v.Commit <= at {
			return v
		}
	}
	return txn.Pair{}
}

func (m *model) prewrite(p percolator.Prewrite) (uint64, error) {
	var writes, fresh []percolator.Mutation
	var committed, promised, own uint64
	calculated := p.Protocol != percolator.TwoPhase
	for _, u := range slices.SortedFunc(slices.Values(p.Mutations), func(a, b percolator.Mutation) int { return bytes.Compare(a.Key, b.Key) }) {
		if mustBeAbsent(u.Op) {
			m.raise(max(p.Start, p.ForUpdate)) // the answer tells what was there at that time
		}
		h := m.at(u.Key)
		if early := h.pessimistic(p.Start); early != nil {
			own = max(own, early.MinCommit, early.ForUpdate+1)
		}
		l := h.prewritten(p.Start)
		committed = cmp.Or(committed, h.ends[p.Start])
		calculated = calculated && (l == nil || l.Async && p.Protocol == percolator.Async)
		if l != nil {
			own = max(own, l.MinCommit)
		}
		switch {
		case u.Op == percolator.CheckNotExists:
			continue
		case l == nil:
			fresh = append(fresh, u)
		default:
			promised = max(promised, l.MinCommit)
		}
		writes = append(writes, u)
	}
	commit := max(p.Start+1, p.ForUpdate+1, p.MinCommit, own)
	switch {
	case committed != 0: // the request has come before, and so has the commit
		commit, calculated = committed, p.Protocol != percolator.TwoPhase
	case len(writes) > 0 && len(fresh) == 0: // the request has come before
		commit = promised
	default:
		if err := m.obstacles(&p); err != nil {
			return 0, err
		}
		if len(fresh) > 0 {
			commit = max(commit, m.calculate(fresh))
			calculated = calculated && (p.MaxCommit == 0 || commit <= p.MaxCommit)
		}
		for _, u := range fresh {
			m.lock(&p, u, commit, calculated)
		}
	}
	if !calculated {
		return 0, nil
	}
	return commit, nil
}

func mustBeAbsent(op percolator.Op) bool {
	return op == percolator.Insert || op == percolator.CheckNotExists || op == percolator.LockNotExists
}

// calculate returns a time after every read, and after every commit of the keys.
func (m *model) calculate(fresh []percolator.Mutation) uint64 {
	commit := m.largest + 1
	for _, u := range fresh {
		for _, other := range m.at(u.Key).ends {
			commit = max(commit, other+1)
		}
	}
	return commit
}

func (m *model) lock(p *percolator.Prewrite, u percolator.Mutation, commit uint64, calculated bool) {
	h := m.at(u.Key)
	early := h.pessimistic(p.Start)
	h.lock = &mvcc.Lock{Kind: mvcc.Put, Start: p.Start, Primary: p.Primary, TTL: p.TTL, TxnSize: p.TxnSize, MinCommit: p.MinCommit}
	if early != nil {
		h.lock.TTL, h.lock.MinCommit = max(p.TTL, early.TTL), max(p.MinCommit, early.MinCommit)
	}
	switch u.Op {
	case percolator.Delete:
		h.lock.Kind = mvcc.Delete
	case percolator.LockOnly, percolator.LockNotExists:
		h.lock.Kind = mvcc.LockOnly
	default:
		h.lock.Value = append([]byte{}, u.Value...)
	}
	switch {
	case !calculated:
	case p.Protocol == percolator.OnePhase:
		h.end(p.Start, commit)
	default:
		if h.lock.Async, h.lock.MinCommit = true, commit; bytes.Equal(u.Key, p.Primary) {
			h.lock.Secondaries = p.Secondaries
		}
	}
}

// obstacles returns what is in the way of a prewrite.
func (m *model) obstacles(p *percolator.Prewrite) error {
	var met, assertions percolator.KeyErrors
	for _, u := range p.Mutations {
		switch err := m.mayLock(p, &u); err.(type) {
		case nil:
		case *percolator.TooOld:
			return err
		case *percolator.AssertionFailed:
			assertions = append(assertions, err)
		default:
			met = append(met, err)
		}
	}
	if len(met) > 0 {
		return met
	}
	if len(assertions) > 0 {
		return assertions
	}
	return nil
}

// forgotten reports whether the key may have lost the record of a transaction.
func (h *history) forgotten(start uint64) bool {
	_, ended := h.ends[start]
	return !ended && h.locked(start) == nil && start <= h.floor
}

// mayLock returns what is in the way of one mutation.
func (m *model) mayLock(p *percolator.Prewrite, u *percolator.Mutation) error {
	h := m.at(u.Key)
	if h.prewritten(p.Start) != nil {
		return nil // the request has come before
	}
	if _, ended := h.ends[p.Start]; ended {
		return &percolator.WriteConflict{RolledBack: true}
	}
	if err := h.conflict(p, u); err != nil {
		return err
	}
	exists := h.version(percolator.Newest).Value != nil
	if exists && mustBeAbsent(u.Op) {
		return &percolator.AlreadyExists{Key: u.Key}
	}
	if p.Assert && (exists && u.Assertion == percolator.NotExists || !exists && u.Assertion == percolator.Exists) {
		return &percolator.AssertionFailed{Key: u.Key}
	}
	return nil
}

// inOrder returns the keys in their order: the first that fails decides the answer.
func inOrder(keys [][]byte) [][]byte { return slices.SortedFunc(slices.Values(keys), bytes.Compare) }

func (m *model) commit(start, commit uint64, keys [][]byte) (uint64, error) {
	if commit <= start {
		return 0, errTime
	}
	at := commit
	for _, key := range inOrder(keys) {
		h := m.at(key)
		if l := h.locked(start); l != nil {
			if l.Kind == mvcc.Pessimistic && bytes.Equal(key, l.Primary) { // the prewrite has not come
				return 0, &percolator.LockNotFound{Start: start, Commit: commit, Key: key}
			}
			if commit < l.MinCommit && bytes.Equal(key, l.Primary) { // which decides for all keys
				return 0, &percolator.CommitExpired{Start: start, Commit: commit, MinCommit: l.MinCommit, Key: key}
			}
			at = commit
			continue
		}
		if h.forgotten(start) {
			return 0, &percolator.TooOld{Asked: start, Floor: h.floor}
		}
		if h.ends[start] == 0 { // rolled back, or never here
			return 0, &percolator.LockNotFound{Start: start, Commit: commit, Key: key}
		}
		at = h.ends[start]
	}
	for _, key := range keys {
		if h := m.at(key); h.prewritten(start) != nil {
			h.end(start, commit)
		}
	}
	m.pessimisticRollback(start, percolator.Newest, keys)
	return at, nil
}

func (m *model) rollback(start uint64, keys [][]byte) error {
	for _, key := range inOrder(keys) {
		if commit := m.at(key).ends[start]; commit != 0 {
			return &percolator.Committed{Start: start, Commit: commit}
		}
	}
	var err error = &percolator.TooOld{Asked: start, Floor: m.at(keys[0]).floor}
	for _, key := range keys {
		if h := m.at(key); !h.forgotten(start) {
			h.end(start, 0)
			err = nil
		}
	}
	return err
}

// rollbackMet is a rollback by a client that has met the transaction's lock.
func (m *model) rollbackMet(start uint64, keys [][]byte) error {
	if err := m.rollback(start, keys); !errors.As(err, new(*percolator.TooOld)) {
		return err
	}
	return nil
}

func (m *model) checkSecondaries(start uint64, keys [][]byte) (s percolator.Secondaries) {
	m.raise(start)
	var missing [][]byte
	for _, key := range inOrder(keys) {
		h := m.at(key)
		if l := h.prewritten(start); l != nil {
			s.Locks = append(s.Locks, percolator.Locked{Key: key, Lock: *l})
		} else if commit := h.ends[start]; commit != 0 {
			return percolator.Secondaries{Commit: commit}
		} else {
			missing = append(missing, key)
		}
	}
	if len(missing) > 0 {
		_ = m.rollback(start, missing[:1]) // one is enough to stop the transaction
		return percolator.Secondaries{}
	}
	return s
}

// expired compares times only: no store's clock matters.
func expired(l *mvcc.Lock, now uint64) bool {
	age := int64(now>>18) - int64(l.Start>>18) // milliseconds
	return now == percolator.Newest || age > 0 && uint64(age) > l.TTL
}

func (m *model) cleanup(start uint64, key []byte, now uint64) error {
	if l := m.at(key).locked(start); l != nil && (l.Async || now != 0 && !expired(l, now)) {
		return &percolator.Locked{Key: key, Lock: *l}
	}
	return m.rollbackMet(start, [][]byte{key})
}

func (m *model) checkStatus(c percolator.CheckStatus) (percolator.Status, error) {
	m.raise(c.Start)
	m.raise(c.Caller)
	m.raise(c.Now)
	h := m.at(c.Primary)
	early := h.pessimistic(c.Start)
	if early != nil && c.VerifyPrimary && !c.Pessimistic && !bytes.Equal(early.Primary, c.Primary) {
		h.lock = nil // it is from before the key became the primary one
		s, err := m.checkStatus(c)
		if err != nil {
			h.lock = early
		}
		return s, err
	}
	if l := h.locked(c.Start); l != nil {
		switch {
		case c.VerifyPrimary && !bytes.Equal(l.Primary, c.Primary):
			return percolator.Status{}, &percolator.PrimaryMismatch{Key: c.Primary, Lock: *l}
		case c.Pessimistic && early == nil && !bytes.Equal(l.Primary, c.Primary):
			return percolator.Status{Action: percolator.LockNotExistDoNothing}, nil
		case c.Pessimistic && early != nil && expired(l, c.Now):
			h.lock = nil
			return percolator.Status{Action: percolator.TTLExpirePessimisticRollback}, nil
		case l.Async && !c.TwoPhase:
			return percolator.Status{TTL: l.TTL, Lock: &percolator.Locked{Key: c.Primary, Lock: *l}}, nil
		case expired(l, c.Now):
			h.end(c.Start, 0)
			return percolator.Status{Action: percolator.TTLExpireRollback}, nil
		}
		s := percolator.Status{TTL: l.TTL}
		switch {
		case c.Caller == percolator.Newest || c.Caller != 0 && l.MinCommit > c.Caller:
			s.Action = percolator.MinCommitPushed // it is high enough
		case c.Caller != 0 && l.MinCommit != 0:
			l.MinCommit = max(c.Caller+1, c.Now)
			s.Action = percolator.MinCommitPushed
		}
		s.Lock = &percolator.Locked{Key: c.Primary, Lock: *l}
		return s, nil
	}
	commit, ended := h.ends[c.Start]
	switch {
	case ended, h.forgotten(c.Start) && !c.Pessimistic: // a pessimistic lock may name a former primary key
		return percolator.Status{Commit: commit}, nil
	case !c.RollbackIfNotExist:
		return percolator.Status{}, &percolator.NotFound{Start: c.Start, Primary: c.Primary}
	case c.Pessimistic:
		return percolator.Status{Action: percolator.LockNotExistDoNothing}, nil
	}
	h.end(c.Start, 0)
	return percolator.Status{Action: percolator.LockNotExistRollback}, nil
}

func (m *model) heartbeat(start uint64, key []byte, ttl, minCommit uint64) (uint64, error) {
	l := m.at(key).locked(start)
	if l == nil {
		return 0, &percolator.NotFound{Start: start, Primary: key}
	}
	if l.TTL = max(l.TTL, ttl); !l.Async {
		l.MinCommit = max(l.MinCommit, minCommit)
	}
	return l.TTL, nil
}

// resolve ends a transaction on keys that the client names, as a commit or a rollback. A
// commit passes keys that the transaction has never reached. The primary lock keeps its promise
// to readers, unless the client has found the transaction decided by a secondary key.
func (m *model) resolve(e txn.Resolution, keys [][]byte, decided bool) error {
	if e.Commit == 0 {
		if !slices.ContainsFunc(keys, func(key []byte) bool {
			_, ended := m.at(key).ends[e.Start]
			return !ended && !m.at(key).forgotten(e.Start)
		}) {
			return nil // the resolver is late
		}
		return m.rollbackMet(e.Start, keys)
	}
	for _, key := range keys {
		if l := m.at(key).locked(e.Start); l != nil && decided {
			defer func(was uint64) { l.MinCommit = was }(l.MinCommit)
			l.MinCommit = 0
		}
	}
	_, err := m.commit(e.Start, e.Commit, slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool {
		_, ended := m.at(key).ends[e.Start]
		return !ended && m.at(key).prewritten(e.Start) == nil
	}))
	if err == nil {
		m.pessimisticRollback(e.Start, percolator.Newest, keys)
	}
	return err
}

// resolveLocks ends the locks that a transaction has on some of the keys.
func (m *model) resolveLocks(e txn.Resolution, keys [][]byte, decided bool) error {
	if e.Commit != 0 && e.Commit <= e.Start {
		return errTime
	}
	return m.resolve(e, slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return m.at(key).locked(e.Start) == nil }), decided)
}

// collect deletes what no read at or above safe can see, from the keys of one region. It raises
// their floor if it has deleted anything.
func (m *model) collect(safe uint64, keys [][]byte) {
	deleted := false
	for _, key := range keys {
		h := m.at(key)
		visible, before := h.version(safe), len(h.ends)
		needed := func(commit uint64) bool { return commit > safe || commit == visible.Commit && visible.Value != nil }
		h.versions = slices.DeleteFunc(h.versions, func(v txn.Pair) bool { return !needed(v.Commit) })
		maps.DeleteFunc(h.ends, func(start, commit uint64) bool { return start <= safe && !needed(commit) })
		deleted = deleted || len(h.ends) < before
	}
	for _, key := range keys {
		if h := m.at(key); deleted {
			h.floor = max(h.floor, safe)
		}
	}
}

// tooOld returns the error of a read below a key's floor.
func (m *model) tooOld(at uint64, key []byte) error {
	m.raise(at)
	if floor := m.at(key).floor; at < floor {
		return &percolator.TooOld{Asked: at, Floor: floor}
	}
	return nil
}

func contains(starts []uint64, l *mvcc.Lock) bool { return slices.Contains(starts, l.Start) }

// get returns what a read sees of a key: found, also when that is a lock.
func (m *model) get(r txn.Read, key []byte) (p txn.Pair, found bool) {
	m.raise(r.At)
	h := m.at(key)
	p.Key = key
	if l := h.lock; l != nil && !r.ReadCommitted {
		switch {
		case l.Start > r.At, l.Kind == mvcc.LockOnly, l.Kind == mvcc.Pessimistic, l.MinCommit > r.At, contains(r.Resolved, l):
		case contains(r.Committed, l):
			p.Value = l.Value
			return p, l.Kind == mvcc.Put
		case r.At == percolator.Newest && !l.Async && bytes.Equal(key, l.Primary):
		default:
			p.Locked = &percolator.Locked{Key: key, Lock: *l}
			return p, true
		}
	}
	v := h.version(r.At)
	p.Value, p.Commit = v.Value, v.Commit
	return p, v.Value != nil
}

// within returns the keys of [from, to) in order; an empty to is the end.
func (m *model) within(from, to []byte) (keys [][]byte) {
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if key >= string(from) && (len(to) == 0 || key < string(to)) {
			keys = append(keys, []byte(key))
		}
	}
	return keys
}

func (m *model) scan(r txn.Read, s txn.Scan, from, to []byte) (pairs []txn.Pair) {
	m.raise(r.At)
	r.ReadCommitted = r.ReadCommitted || s.Step > 1
	keys := m.within(from, to)
	if s.Reverse {
		slices.Reverse(keys)
	}
	found := 0
	for _, key := range keys {
		p, ok := m.get(r, key)
		if !ok {
			continue
		}
		if s.KeyOnly {
			p.Value = nil
		}
		if found%max(int(s.Step), 1) == 0 && len(pairs) < int(s.Limit) {
			pairs = append(pairs, p)
		}
		found++
	}
	return pairs
}

func (m *model) scanLocks(upTo uint64, limit uint32, from, to []byte) (found []percolator.Locked) {
	m.raise(upTo)
	for _, key := range m.within(from, to) {
		if l := m.at(key).lock; l != nil && l.Start <= upTo && (limit == 0 || len(found) < int(limit)) {
			found = append(found, percolator.Locked{Key: key, Lock: *l})
			found[len(found)-1].Lock.Secondaries = nil
		}
	}
	return found
}

// show prints what the protocol fixes about an answer, so that two of them can be
// compared and read.
func show(answer any) string {
	switch a := answer.(type) {
	case nil:
		return "done"
	case percolator.KeyErrors:
		var all []string
		for _, err := range a {
			all = append(all, show(err))
		}
		slices.Sort(all)
		return strings.Join(all, ", ")
	case *percolator.Locked:
		if a == nil {
			return "no lock"
		}
		l := a.Lock
		text := fmt.Sprintf("%q locked by %d at %q, kind %d, ttl %d, size %d, min %d", a.Key, l.Start, l.Primary, l.Kind, l.TTL, l.TxnSize, l.MinCommit)
		if l.ForUpdate != 0 {
			text += fmt.Sprintf(", for update at %d", l.ForUpdate)
		}
		if l.Async {
			text += fmt.Sprintf(", async with %q", l.Secondaries)
		}
		return text
	case percolator.Locked:
		return show(&a)
	case *percolator.WriteConflict:
		return fmt.Sprintf("conflict (rolled back: %t, reason %d)", a.RolledBack, a.Reason)
	case *percolator.AssertionFailed:
		return fmt.Sprintf("assertion about %q", a.Key)
	case *percolator.LockNotFound:
		return fmt.Sprintf("lock of %d on %q not found", a.Start, a.Key)
	case error:
		return fmt.Sprintf("%T %v", a, a)
	case percolator.Status:
		return fmt.Sprintf("ttl %d, commit %d, action %d, %s", a.TTL, a.Commit, a.Action, show(a.Lock))
	case percolator.Secondaries:
		return fmt.Sprintf("commit %d, %s", a.Commit, show(a.Locks))
	case txn.Pair:
		if a.Locked != nil {
			return show(a.Locked)
		}
		return fmt.Sprintf("%q = %d bytes %q at %d", a.Key, len(a.Value), a.Value[:min(len(a.Value), 20)], a.Commit)
	case percolator.LockResult:
		return showResult(a)
	case []percolator.LockResult:
		return showAll(a)
	case []txn.Pair:
		return showAll(a)
	case []percolator.Locked:
		return showAll(a)
	}
	return fmt.Sprint(answer)
}

func showAll[T any](all []T) string {
	rows := make([]string, len(all))
	for i := range all {
		rows[i] = show(all[i])
	}
	return strings.Join(rows, "\n")
}
