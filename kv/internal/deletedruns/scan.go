package deletedruns

import (
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	// maxAddingScans may add runs at a time, because every write is compared with each of them. Further
	// scans only skip runs.
	maxAddingScans = 32

	maxFoundBytes = 512 << 10 // of one scan

	// maxChangedBytes limits the changed keys that all scans together note, as does the table's own limit.
	maxChangedBytes = 8 << 20
	spanOverhead    = 32
)

// Scan is one scan's access to a table. It implements mvcc.DeletedRuns, and belongs to one goroutine.
type Scan struct {
	table     *Table
	keys      span
	at        uint64
	now       uint64 // from which the ages of runs are counted
	additions uint64 // of the table when the scan began
	hasRuns   bool   // likewise
	adds      bool

	found *Table // has the new runs; nil until there is one
	chain []*run // the result of findChain

	// Table.mu protects these.
	changed      []span
	changedBytes int
}

// Begin starts a scan of the encoded keys in [from, to) at a timestamp. now is a recent timestamp.
// The caller must take its view afterwards, and must call end.
func (t *Table) Begin(from, to []byte, at, now uint64) (_ mvcc.DeletedRuns, end func()) {
	s := &Scan{table: t, keys: span{string(from), string(to)}, at: at, now: now}

	t.mu.Lock()
	defer t.mu.Unlock()

	s.additions, s.hasRuns, s.adds = t.additions, t.runs.Len() > 0, len(t.scans) < maxAddingScans
	if s.adds {
		t.scans = append(t.scans, s)
	}
	return s, s.end
}

// end adds the runs that the scan has found to the table.
func (s *Scan) end() {
	if !s.adds {
		return
	}

	t := s.table
	t.mu.Lock()
	defer t.mu.Unlock()

	i := slices.Index(t.scans, s)
	t.scans = slices.Delete(t.scans, i, i+1)
	defer func() { t.changedBytes -= s.changedBytes }()
	if s.found == nil {
		return
	}

	for _, unfinished := range t.changes {
		s.noteChange(unfinished)
	}
	for _, keys := range s.changed {
		s.found.cut(keys)
	}

	t.additions++
	for _, r := range s.found.overlapping(span{}) {
		r.added = t.additions
		t.add(r)
	}
	t.evict()
}

// Found implements mvcc.DeletedRuns.
func (s *Scan) Found(r mvcc.DeletedRun) {
	if s.found == nil {
		s.found = NewTable(maxFoundBytes)
	}
	if s.found.size < s.found.limit {
		s.found.insert(&run{span: span{string(r.From), string(r.To)}, since: r.Since, oldest: r.Since, cuts: r.Keys})
	}
}

// Remembers implements mvcc.DeletedRuns.
func (s *Scan) Remembers() bool { return s.adds }

// noteChange records the keys of a change that the scan's view may lack. REQUIRES: Table.mu.
func (s *Scan) noteChange(c change) {
	if c.batch == nil {
		if c.keys.overlaps(s.keys) {
			s.noteKeys(c.keys)
		}
		return
	}

	for key := range writtenKeys(c.batch) {
		if string(key) >= s.keys.from && (s.keys.to == "" || string(key) < s.keys.to) {
			s.noteKeys(spanOfKey(key))
		}
	}
}

func (s *Scan) noteKeys(keys span) {
	t := s.table
	if len(s.changed) > 0 && t.changedBytes >= min(t.limit, maxChangedBytes) {
		last := &s.changed[len(s.changed)-1]
		*last = last.hull(keys)
		return
	}

	s.changed = append(s.changed, keys)
	size := spanOverhead + max(len(keys.from), len(keys.to)) // the bounds of one key share their memory
	s.changedBytes += size
	t.changedBytes += size
}

// Skip implements mvcc.DeletedRuns.
func (s *Scan) Skip(bound []byte, back bool) (end []byte, known bool) {
	if !s.hasRuns {
		return nil, false
	}

	s.table.mu.RLock()
	reached := s.findChain(string(bound), back)
	joinable := s.hasJoinable()
	s.table.mu.RUnlock()
	if len(s.chain) == 0 {
		return nil, false
	}

	if joinable {
		s.joinChain(string(bound), back)
	}
	return []byte(reached), true
}

// findChain sets s.chain to the adjacent runs that the scan may skip from a bound on, and returns
// where they end. REQUIRES: Table.mu, at least for reading.
func (s *Scan) findChain(bound string, back bool) (reached string) {
	s.chain, reached = s.chain[:0], bound
	take := func(r *run, end string) (more bool) {
		if r.added > s.additions || r.since > s.at || !r.overlaps(s.keys) {
			return false
		}
		r.used.Store(true)
		s.chain, reached = append(s.chain, r), end
		return true
	}

	if back {
		s.table.runs.DescendLessOrEqual(entry{from: bound}, func(e entry) (more bool) {
			return e.from == bound || e.run.to >= reached && take(e.run, e.from)
		})
	} else if first := s.table.containing(bound); first != nil {
		s.table.runs.AscendGreaterOrEqual(entry{from: first.from}, func(e entry) (more bool) {
			return e.from <= reached && take(e.run, e.run.to)
		})
	}
	return reached
}

func (s *Scan) hasJoinable() bool {
	for i := 1; i < len(s.chain); i++ {
		if s.mayJoin(s.chain[i-1], s.chain[i], len(s.chain)) {
			return true
		}
	}
	return false
}

// mayJoin also keeps a run for a scan that began before its neighbour was added.
func (s *Scan) mayJoin(a, b *run, length int) bool {
	loses := func(other *Scan) bool {
		return other.additions < max(a.added, b.added) && other.additions >= min(a.added, b.added) &&
			other.keys.overlaps(a.hull(b.span))
	}
	return shouldJoin(a, b, length, s.now) && !slices.ContainsFunc(s.table.scans, loses)
}

// joinChain shortens the chain at a bound for later scans.
func (s *Scan) joinChain(bound string, back bool) {
	t := s.table
	t.mu.Lock()
	defer t.mu.Unlock()

	s.findChain(bound, back) // a write may have cut it meanwhile
	s.joinRuns(0)

	// The chain counts as long only if joining by age has not been enough.
	s.findChain(bound, back)
	s.joinRuns(len(s.chain))
}

// joinRuns treats s.chain as one of the given length. REQUIRES: Table.mu.
func (s *Scan) joinRuns(length int) {
	t := s.table
	for i := 1; i < len(s.chain); i++ {
		if a, b := s.chain[i-1], s.chain[i]; s.mayJoin(a, b, length) {
			t.remove(a)
			t.remove(b)
			s.chain[i] = join(a, b)
			t.insert(s.chain[i])
		}
	}
}
