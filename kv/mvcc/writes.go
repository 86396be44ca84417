package mvcc

import "github.com/flotillakv/flotilla/engine"

// Writes collects the rows that one step of a transaction writes. Keys are encoded.
type Writes struct {
	engine.Batch
	Adds  bool   // a transaction begins to write; otherwise the rows end, push or remove older ones
	Floor uint64 // if not 0, the write raises the region's floor to it

	Newest uint64 // the largest commit time, or start of a rollback, in the rows
	Writer uint64 // the start of the transaction whose version was added last

	// KeepsHead, if not nil, reports whether the lock and the version of a key repeat a long value's head.
	KeepsHead func(key []byte) bool
}

// Lock locks a key.
func (w *Writes) Lock(key []byte, l Lock) {
	w.add(key, &l)
	w.Put(engine.Lock, key, l.encode(key))
}

// CommitUnlocked is like Lock followed by Commit, but writes no lock.
func (w *Writes) CommitUnlocked(key []byte, l Lock, front Front, commit uint64) {
	w.add(key, &l)
	w.version(key, &l, front, commit)
}

// add gives a value that is too long for the lock its own row.
func (w *Writes) add(key []byte, l *Lock) {
	w.Adds = true
	if l.Kind == Put && len(l.Value) > ValueInline {
		row := versionKey(key, l.Start)
		w.Put(engine.Default, row, encodeOwn(row, ownLong, l.Value))

		var head []byte
		if w.KeepsHead != nil && w.KeepsHead(key) {
			head = l.Value[:HeadBytes]
		}
		l.Long, l.Value = true, head
	}
}

// Relock replaces the lock of a key by one that differs only in its times or its primary key.
func (w *Writes) Relock(key []byte, l Lock) { w.Put(engine.Lock, key, l.encode(key)) }

// Unlock removes a pessimistic lock, and leaves no record of its transaction.
func (w *Writes) Unlock(key []byte) { w.Delete(engine.Lock, key) }

// Commit turns the lock of a key into its newest version. front must be the key's front row.
func (w *Writes) Commit(key []byte, l Lock, front Front, commit uint64) {
	w.version(key, &l, front, commit)
	w.Delete(engine.Lock, key)
}

func (w *Writes) version(key []byte, l *Lock, front Front, commit uint64) {
	w.Newest = max(w.Newest, commit)
	if l.Kind == LockOnly {
		row := versionKey(key, l.Start)
		w.Put(engine.Default, row, encodeOwn(row, ownLocked, commitTime(commit)))
		front.Locked = max(front.Locked, commit)
		w.front(key, front)
	} else {
		row := versionKey(key, commit)
		v := Version{Kind: l.Kind, Start: l.Start, Long: l.Long, Value: l.Value, Deadline: l.Deadline}
		w.Writer = l.Start
		w.Put(engine.Write, row, v.encode(row))
	}
}

// Rollback marks a transaction as rolled back on a key, and removes its lock if it has
// one. The mark replaces a long value.
func (w *Writes) Rollback(key []byte, start uint64, front Front, locked bool) {
	w.Newest = max(w.Newest, start)
	row := versionKey(key, start)
	w.Put(engine.Default, row, encodeOwn(row, ownRolledBack, nil))
	if start > front.RolledBack {
		front.RolledBack = start
		w.front(key, front)
	}
	if locked {
		w.Delete(engine.Lock, key)
	}
}

func (w *Writes) front(key []byte, f Front) {
	row := versionKey(key, frontTime)
	w.Put(engine.Write, row, f.encode(row))
}
