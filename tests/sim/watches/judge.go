package watches

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/sim"
)

// judge compares the events of one transactional watch with the record. It keeps the copy that an
// application would keep.
type judge struct {
	*Run
	span
	watch kv.Watch
	start uint64 // 0 until the watch has named it
	mark  uint64
	rows  map[string]*row

	reset      *kv.Event       // whose contents are arriving
	open       *version        // of the transaction that has not had its EventCommit
	lastCommit uint64          // of the transactions so far
	ended      map[uint64]bool // by start
}

// row is a key in a watcher's copy.
type row struct {
	held      *version // the last that has arrived since a reset, or nil
	known     bool     // false: the application has read the key at the start, and held is not set yet
	upTo      uint64   // all versions up to this time have had their turn
	deletedAt uint64   // the latest of its resets
}

// newJudge returns the judge of a watch. earlier is that of the watch which it resumes, or nil.
func (r *Run) newJudge(w kv.Watch, earlier *judge) *judge {
	j := &judge{Run: r, span: spanOf(w.From, w.To), watch: w, start: uint64(w.After.Time), rows: map[string]*row{}, ended: map[uint64]bool{}}
	if earlier != nil {
		for key, k := range earlier.rows { // the order does not matter
			j.rows[key] = &row{held: k.held, known: k.known, upTo: j.start}
		}
	}
	return j
}

func (j *judge) row(key string) *row {
	if j.rows[key] == nil {
		j.rows[key] = &row{upTo: j.start}
	}
	return j.rows[key]
}

func (j *judge) onEvent(e *kv.Event) error {
	if until := j.watch.Until; until != 0 && max(e.Commit, e.At, e.Position.Time) > until {
		return errors.New("it is later than the end of the watch")
	}
	if e.Contents {
		return j.onContents(e)
	}
	if err := j.endReset(); err != nil {
		return err
	}
	if j.open != nil && (uint64(e.Start) != j.open.start || uint64(e.Commit) != j.open.commit) {
		return fmt.Errorf("it interrupts transaction %d", j.open.start)
	}
	switch e.Kind {
	case kv.EventReset:
		return j.onReset(e)
	case kv.EventResolved:
		return j.onMark(uint64(e.Position.Time))
	case kv.EventCommit:
		if j.open == nil {
			return errors.New("it ends no transaction")
		}
		j.count(sim.WatchedTransactions)
		j.ended[j.open.start], j.open = true, nil
		return nil
	default:
		return j.onChange(e)
	}
}

// find returns the version of a put or a delete.
func (j *judge) find(e *kv.Event) (*version, error) {
	v := j.record.versions[string(e.Key)].at(uint64(e.Commit))
	if !j.has(string(e.Key)) || v == nil || v.commit != uint64(e.Commit) || v.start != uint64(e.Start) ||
		v.put != (e.Kind == kv.EventPut) || !bytes.Equal(v.value, e.Value) {
		return nil, errors.New("the watched keys have no such version")
	}
	return v, nil
}

func (j *judge) onChange(e *kv.Event) error {
	v, err := j.find(e)
	k := j.row(string(e.Key))
	switch {
	case err != nil:
		return err
	case j.start == 0:
		return errors.New("it precedes the start")
	case v.commit <= k.upTo:
		return fmt.Errorf("the key was complete up to %d", k.upTo)
	case !j.watch.Transactions:
	case v.commit < j.lastCommit || j.ended[v.start]:
		return errors.New("its transaction has ended, or a later one has")
	default:
		j.open, j.lastCommit = v, v.commit
	}
	j.count(sim.WatchedChanges)
	err = j.pass(string(e.Key), v.commit-1)
	k.held, k.known, k.upTo = v, true, v.commit
	return err
}

// pass advances a key without changes. It may skip a version that was deleted with a range, if a reset
// has announced that, or the version may be later than the reset time.
func (j *judge) pass(key string, to uint64) error {
	k := j.row(key)
	for _, v := range j.record.versions[key].upTo(to).after(k.upTo) {
		if v.removed == nil || max(k.deletedAt, v.commit) < v.removed.began {
			return fmt.Errorf("the version of %q at %d is missing", key, v.commit)
		}
	}
	k.upTo = max(k.upTo, to)
	return nil
}

func (j *judge) onReset(e *kv.Event) error {
	at, keys := uint64(e.At), spanOf(e.From, e.To)
	j.start, j.reset = cmp.Or(j.start, at), e
	switch {
	case !j.has(keys.from) || j.to != "" && keys.has(j.to):
		return errors.New("it has keys that are not watched")
	case e.DeletedAt == 0 && (!j.watch.Contents || at != j.start):
		return errors.New("it has no reason")
	case at < j.lastCommit:
		return fmt.Errorf("it follows a transaction at %d", j.lastCommit)
	}
	for _, key := range j.record.keysIn(keys) {
		k := j.row(key)
		if at < k.upTo {
			return fmt.Errorf("it takes %q back from %d", key, k.upTo)
		}
		if err := j.pass(key, at); err != nil {
			return err
		}
		if k.held != nil && k.held.removed != nil {
			j.count(sim.DeletionResets)
		}
		k.held, k.known, k.deletedAt = nil, true, max(k.deletedAt, uint64(e.DeletedAt))
	}
	return nil
}

func (j *judge) onContents(e *kv.Event) error {
	v, err := j.find(e)
	key := string(e.Key)
	switch k := j.row(key); {
	case err != nil:
		return err
	case j.reset == nil || !spanOf(j.reset.From, j.reset.To).has(key) || k.held != nil:
		return errors.New("it does not follow a reset of its key")
	case !v.put || v != j.record.versions[key].at(uint64(j.reset.At)):
		return fmt.Errorf("a read at %d does not find it", j.reset.At)
	default:
		j.count(sim.WatchedContents)
		k.held = v
		return nil
	}
}

// endReset checks that the last reset has had all its contents.
func (j *judge) endReset() error {
	e := j.reset
	if j.reset = nil; e == nil {
		return nil
	}
	keys, at := spanOf(e.From, e.To), uint64(e.At)
	j.record.onMark(keys, at)
	for _, key := range j.record.keysIn(keys) {
		if v := j.record.versions[key].at(at); v != nil && v.put && v.removed == nil && j.row(key).held != v {
			return fmt.Errorf("the contents at %d lack %q", at, key)
		}
	}
	return nil
}

func (j *judge) onMark(mark uint64) error {
	if j.start = cmp.Or(j.start, mark); mark < max(j.mark, j.start, j.lastCommit) {
		return errors.New("it goes back")
	}
	if j.mark = mark; mark == j.start && !j.watch.Contents {
		return nil
	}
	j.record.onMark(j.span, mark)
	for _, key := range j.record.keysIn(j.span) {
		if err := j.pass(key, mark); err != nil {
			return err
		}
		k := j.row(key)
		if v := j.record.versions[key].at(j.start); !k.known && v != nil && (v.removed == nil || v.removed.began > j.start) {
			if k.held, k.known = v, true; j.watch.Contents {
				return fmt.Errorf("no reset has had %q", key)
			}
		}
		if v := k.held; v != nil && v.put && v.removed != nil && v.removed.applied < mark {
			return fmt.Errorf("the copy still has %q from %d, whose range was deleted by %d", key, v.commit, v.removed.applied)
		}
	}
	return nil
}
