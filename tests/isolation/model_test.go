package isolation

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A fault is a bug that is planted in the model.
type fault string

const (
	noFault         fault = "none"
	noConflictCheck fault = "commits ignore conflicts"
	readCommitted   fault = "reads return the newest commit"
	dirtyRead       fault = "reads return writes of open transactions"
	oldStart        fault = "start timestamps go back"
	lostCommit      fault = "an acknowledged commit is lost"
	halfCommit      fault = "a commit loses a key"
	halfUnknown     fault = "a commit with an unknown outcome loses a key"
	failedCommits   fault = "a failed transaction takes effect"
	ownWritesHidden fault = "reads ignore own writes"
	rangeSkips      fault = "a range skips a key"
	locksAreLost    fault = "commits ignore that a protected key has changed"
	phantoms        fault = "commits ignore inserts into a serializable range"
	locksReadOld    fault = "locking reads return the oldest commit"
)

// model is a database in memory with snapshot isolation, and its clients.
type model struct {
	rand     *rand.Rand
	fault    fault
	clock    uint64
	now      time.Duration
	versions map[Bytes][]stored
	open     [6]*openTxn // by client
	late     []*openTxn  // commits with an unknown outcome that are still on their way
	history  History
	locked   bool // the last commit protected keys
}

type stored struct {
	commit uint64
	value  Bytes
}

type openTxn struct {
	index  int
	writes map[Bytes]Bytes
	held   map[Bytes]int  // for each protected key, the number of its versions that the read knew
	read   map[Bytes]bool // from the snapshot
}

// simulate returns a history of n transactions, whose operations interleave at random.
func simulate(seed uint64, n int, f fault) History {
	m := &model{rand: rand.New(rand.NewPCG(seed, 0)), fault: f, clock: 100, versions: map[Bytes][]stored{}}
	for len(m.history) < n {
		m.now += time.Duration(m.rand.IntN(2)) // equal times occur
		switch client := m.rand.IntN(len(m.open)); {
		case len(m.late) > 0 && m.rand.IntN(10) == 0:
			m.commit(m.late[0], m.strikes(halfUnknown))
			m.late = m.late[1:]
		case m.open[client] == nil:
			m.begin(client)
		case m.rand.IntN(4) > 0:
			m.operate(m.open[client])
		default:
			m.end(m.open[client])
			m.open[client] = nil
		}
	}
	return m.history
}

func (m *model) strikes(f fault) bool { return m.fault == f && m.rand.IntN(3) == 0 }

func (m *model) begin(client int) {
	m.clock++
	t := Txn{Client: client, Outcome: Failed, Start: m.clock, Began: m.now, Ended: m.now, Past: m.rand.IntN(10) == 0}
	t.Pessimistic, t.Serializable = !t.Past && m.rand.IntN(3) == 0, m.rand.IntN(5) == 0
	if t.Past || m.strikes(oldStart) {
		t.Start -= m.rand.Uint64N(30)
	}
	m.open[client], m.history = &openTxn{len(m.history), map[Bytes]Bytes{}, map[Bytes]int{}, map[Bytes]bool{}}, append(m.history, t)
}

// key returns the name of a register or a list. Keys retire as the history grows.
func (m *model) key(kind string) Bytes {
	return Bytes(fmt.Sprintf("%06d/%d%s", len(m.history)/60, m.rand.IntN(4), kind))
}

func (m *model) operate(o *openTxn) {
	t := &m.history[o.index]
	unique, roll := Bytes(fmt.Sprintf("%d.%d", o.index+1, len(t.Ops))), m.rand.IntN(10)
	if t.Past {
		roll %= 5
	}
	op := Op{Kind: Get, Key: m.key("list")}
	switch roll {
	case 0:
		op = m.scan(o)
	case 1:
		op.Key = m.key("register")
		fallthrough
	case 2, 3, 4:
		op = m.get(o, op.Key, !t.Past && m.rand.IntN(4) == 0)
	case 5:
		op = Op{Kind: Put, Key: m.key("register"), Value: unique}
	case 6:
		op = Op{Kind: Delete, Key: m.key("register")}
	default:
		op = m.get(o, op.Key, t.Pessimistic)
		t.Ops = append(t.Ops, op)
		op = Op{Kind: Append, Key: op.Key, Value: Bytes(strings.TrimPrefix(string(op.Value+","+unique), ","))}
	}
	if t.Ops = append(t.Ops, op); op.writes() {
		o.writes[op.Key] = op.Value
	}
}

func (m *model) scan(o *openTxn) Op {
	op := Op{Kind: Range, Key: m.key(""), To: m.key("z"), Limit: m.rand.IntN(4), Reverse: m.rand.IntN(2) == 0}
	for i := range 8 {
		if op.Reverse {
			i = 7 - i
		}
		key := Bytes(fmt.Sprintf("%s%d%s", op.Key[:7], i/2, []string{"list", "register"}[i%2]))
		value := m.read(o, key)
		if key < op.Key || key >= op.To || op.Limit > 0 && len(op.Pairs) == op.Limit {
			continue
		}
		if value != "" && !m.strikes(rangeSkips) {
			op.Pairs = append(op.Pairs, Pair{key, value})
		}
		if value != "" || m.fault != phantoms {
			m.protect(o, key, false)
		}
	}
	return op
}

// get reads a key. The model has no locks: a transaction fails if a key that it holds has changed.
func (m *model) get(o *openTxn, key Bytes, forUpdate bool) Op {
	op, all := Op{Kind: Get, Key: key, ForUpdate: forUpdate}, m.versions[key]
	if _, wrote := o.writes[key]; wrote || !forUpdate || !m.history[o.index].Pessimistic {
		op.Value = m.read(o, key)
		m.protect(o, key, forUpdate)
		return op
	}
	if _, held := o.held[key]; !held {
		o.held[key] = len(all)
	}
	if len(all) > 0 {
		if op.Value = all[len(all)-1].value; m.strikes(locksReadOld) {
			op.Value = all[0].value
		}
	}
	return op
}

// protect holds a key as it was at the start, if the read asks for that.
func (m *model) protect(o *openTxn, key Bytes, forUpdate bool) {
	_, wrote := o.writes[key]
	if t := &m.history[o.index]; !wrote && (forUpdate || t.Serializable) {
		o.held[key] = len(slices.DeleteFunc(slices.Clone(m.versions[key]), func(v stored) bool { return v.commit > t.Start }))
	}
}

func (m *model) read(o *openTxn, key Bytes) Bytes {
	if value, ok := o.writes[key]; ok && !m.strikes(ownWritesHidden) {
		return value
	}
	o.read[key] = true
	if other := m.open[m.rand.IntN(len(m.open))]; other != nil && other.writes[key] != "" && m.strikes(dirtyRead) {
		return other.writes[key]
	}
	for _, v := range slices.Backward(m.versions[key]) {
		if v.commit <= m.history[o.index].Start || m.strikes(readCommitted) {
			return v.value
		}
	}
	return ""
}

func (m *model) end(o *openTxn) {
	t := &m.history[o.index]
	t.Ended = m.now
	switch roll := m.rand.IntN(12); {
	case len(o.writes) == 0:
		t.Outcome = Committed
	case roll == 0: // the client gives up
		if m.strikes(failedCommits) {
			m.commit(o, false)
		}
	case roll == 1: // the request is lost
		t.Outcome = Unknown
	case roll < 4:
		t.Outcome, m.late = Unknown, append(m.late, o)
	default:
		if m.strikes(lostCommit) {
			clear(o.writes)
		}
		if t.Commit = m.commit(o, m.strikes(halfCommit)); t.Commit != 0 {
			t.Outcome = Committed
		}
	}
}

// commit returns the commit timestamp, or 0 after a conflict.
func (m *model) commit(o *openTxn, losesKey bool) uint64 {
	keys := slices.SortedFunc(maps.Keys(o.writes), cmp.Compare)
	t := &m.history[o.index]
	for _, key := range keys {
		_, held := o.held[key]
		if v := m.versions[key]; len(v) > 0 && v[len(v)-1].commit > t.Start && (!t.Pessimistic || o.read[key] && !held) && !m.strikes(noConflictCheck) {
			return 0
		}
	}
	for _, key := range slices.Sorted(maps.Keys(o.held)) {
		if len(m.versions[key]) != o.held[key] && !m.strikes(locksAreLost) {
			return 0
		}
	}
	if t.Pessimistic || len(o.held) > 0 || m.locked {
		m.clock++ // the time of a lock lies between two commits of its key
	}
	m.locked = len(o.held) > 0
	commit := m.clock + 1
	m.clock += m.rand.Uint64N(2) // a calculated timestamp is not taken from the clock
	if losesKey {
		keys = keys[1:]
	}
	for _, key := range keys {
		m.versions[key] = append(m.versions[key], stored{commit, o.writes[key]})
	}
	return commit
}
