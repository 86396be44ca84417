package watches

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// span is the keys in [from, to). An empty to is the end.
type span struct{ from, to string }

func spanOf(from, to []byte) span { return span{string(from), string(to)} }

func (s span) has(key string) bool { return key >= s.from && (s.to == "" || key < s.to) }

// version is a committed put or delete.
type version struct {
	start, commit uint64
	put           bool
	value         []byte
	removed       *deletion // nil unless it was deleted with a range
}

// deletion is a request to delete a range. Its reset time lies between its two timestamps.
type deletion struct {
	span
	began, applied uint64
}

// history is the versions of a key, the oldest first.
type history []*version

func (h history) upTo(time uint64) history {
	return h[:sort.Search(len(h), func(i int) bool { return h[i].commit > time })]
}

func (h history) after(time uint64) history { return h[len(h.upTo(time)):] }

// at returns the newest version at or before a time, or nil.
func (h history) at(time uint64) *version {
	if h = h.upTo(time); len(h) > 0 {
		return h[len(h)-1]
	}
	return nil
}

// record is what has happened to the transactional keys.
type record struct {
	world    *sim.World
	keys     []string // sorted
	versions map[string]history
	seen     map[string]bool // rows with their values
	marks    map[span]uint64
	pending  map[string]*deletion // by the stored lower bound, which is unique
}

func newRecord(w *sim.World) record {
	return record{world: w, versions: map[string]history{}, seen: map[string]bool{}, marks: map[span]uint64{}, pending: map[string]*deletion{}}
}

// keysIn returns the keys of a span that have had a version.
func (r *record) keysIn(s span) []string {
	keys := r.keys[sort.SearchStrings(r.keys, s.from):]
	return keys[:sort.Search(len(keys), func(i int) bool { return !s.has(keys[i]) })]
}

// onMark records the promise that no version will appear at or below a time.
func (r *record) onMark(s span, mark uint64) { r.marks[s] = max(r.marks[s], mark) }

// onRow sees a row of the write family that an engine has just received.
func (r *record) onRow(e engine.Engine, op engine.Op) error {
	stored, commit, isVersion := mvcc.SplitVersionKey(op.Key)
	id := string(op.Key) + string(op.Value)
	if !isVersion || r.seen[id] {
		return nil
	}
	r.seen[id] = true
	decoded, _ := mvcc.DecodeKey(stored)
	key := string(decoded)
	// A version that was deleted with a range conflicts with nothing, so a commit may follow at an earlier time.
	h := slices.DeleteFunc(r.versions[key], func(v *version) bool { return v.removed != nil && v.commit >= commit })
	var mark uint64
	for s, m := range r.marks { // the order does not matter
		if s.has(key) {
			mark = max(mark, m)
		}
	}
	if commit <= mark || len(h.after(commit-1)) > 0 {
		r.world.Fail("a version of %q appears at %d, after the mark %d or a later version", key, commit, mark)
	}
	r.world.Sayf("the record has %q at %d", key, commit)
	if h == nil {
		r.keys = slices.Insert(r.keys, sort.SearchStrings(r.keys, key), key)
	}
	row, err := mvcc.DecodeVersion(op.Key, commit, op.Value)
	v := &version{start: row.Start, commit: commit, put: row.Kind == mvcc.Put}
	if r.versions[key] = append(h, v); err != nil || !v.put {
		return err
	}
	view := e.Snapshot()
	defer view.Close()
	reader := mvcc.NewReaderOf(view, nil, nil)
	value, err := reader.Value(stored, row)
	v.value = bytes.Clone(value)
	return cmp.Or(err, reader.Close())
}

// onDeleteRange reports whether a replica is the first to apply a deletion. All versions in the record
// then precede it in the log.
func (r *record) onDeleteRange(from []byte, now uint64) (first bool) {
	d := r.pending[string(from)]
	if d == nil {
		return false
	}
	delete(r.pending, string(from))
	d.applied = now
	r.world.Sayf("the record has the deletion %+v", *d)
	for _, key := range r.keysIn(d.span) {
		for _, v := range r.versions[key] {
			v.removed = cmp.Or(v.removed, d)
		}
	}
	return true
}
