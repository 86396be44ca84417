package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// Undo replaces the keys of a keyspace with earlier ones. Its caller compares the keys, and then
// takes three steps. It may repeat each after an error, and all of them in another process.
//
//  1. Suspend begins an unfinished history, which no release serves. Its entry conflicts with the next
//     one of any gateway, so the journal then has all writes since the preview.
//  2. Write changes the rows directly. A key, its lease and their indexes change together, so another
//     Undo can take over at any point.
//  3. Finish begins a history above all revisions of both snapshots.
//
// The present leases stay, because their holders may be alive. An earlier lease returns with its
// keys, unless its time to live has passed since At.
type Undo struct {
	Client    *client.Client
	ID        int64     // unique, and not 0
	Earlier   *Snapshot // has the keys that return
	Previewed *Snapshot // has the keys that the user has agreed to replace
	NoExpiry  bool      // the keys return without leases

	At client.Timestamp // the moment of Earlier

	history history         // as Suspend has written or found it
	leases  map[int64]lease // at that time
	later   laterWrites
}

// CheckUndoable returns an error unless gateways can serve the keyspace, or an Undo has suspended it.
// In that case it returns the snapshot from before. recoveredAt is the keyspace's field in the catalog.
func CheckUndoable(ctx context.Context, kv *client.Client, recoveredAt client.Timestamp) (lastServed client.Timestamp, _ error) {
	tx, err := kv.BeginWith(ctx, snapshotIsolation)
	if err != nil {
		return 0, err
	}

	switch c, err := readCheckpoint(ctx, tx); {
	case err != nil:
		return 0, err
	case c.history.endedBy(recoveredAt):
		return 0, errWentBack
	case c.history.isUndoing():
		return c.history.lastServed, nil
	default:
		return 0, c.history.checkServable(ctx, kv)
	}
}

// IsOutdated reports whether an Undo has failed because it needs a new preview.
func IsOutdated(err error) bool {
	return errors.Is(err, errOtherHistory) || errors.Is(err, errPreviewCompacted) || errors.Is(err, errTooManyWrites)
}

// Keys is like Earlier.Keys, and applies NoExpiry. A key whose lease has ended has that lease's deadline.
func (u *Undo) Keys(ctx context.Context) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for key, err := range u.Earlier.Keys(ctx) {
			switch id := leaseOf(key.Value); {
			case err != nil || id == 0:
			case u.NoExpiry:
				kv, _ := parseKey(keyRow(key.Key), key.Value) // Keys has checked it
				kv.Lease = 0
				key.Value = kv.encode()
			case !u.Previewed.leases[id].exists():
				key.Deadline = time.UnixMilli(u.earlierLease(id).deadline)
			}

			if !yield(key, err) {
				return
			}
		}
	}
}

// earlierLease returns a lease of Earlier with the latest deadline that it can have had then. The
// stored deadline may be minutes later, because it includes the sequencer's reserve.
func (u *Undo) earlierLease(id int64) lease {
	l := u.Earlier.leases[id]
	l.deadline = min(l.deadline, u.At.Time().UnixMilli()+1000*l.ttl)
	return l
}

// leaseOf returns the lease in the value of a key's row, or 0.
func leaseOf(value []byte) (id int64) {
	var ignored int64
	_, _ = parseKeyNumbers(value, &ignored, &ignored, &ignored, &id) // a missing key has none
	return id
}

// Suspend stops gateways from serving the keyspace, unless this Undo has done so before.
func (u *Undo) Suspend(ctx context.Context) error {
	if err := CheckClocks(ctx, u.Client); err != nil {
		return err
	}

	u.leases = u.Previewed.leases
	u.later = laterWrites{end: u.Previewed.state.position, keys: make(map[string]bool)}
	err := updateHistory(ctx, u.Client, func(tx *client.Tx, st *state) error { return u.suspendIn(ctx, tx, st) })
	if err != nil {
		return err
	}

	if !u.Previewed.state.base.history.isUndoing() { // otherwise no client could write after the preview
		err = u.Client.ViewAt(ctx, u.history.lastServed, func(tx *client.Tx) error { return u.readLastServed(ctx, tx) })
	}
	if err != nil || u.Finished() {
		return err
	}
	return u.foldAll(ctx)
}

// readLastServed prepares MustKeep.
func (u *Undo) readLastServed(ctx context.Context, tx *client.Tx) error {
	served, err := ReadSnapshot(ctx, func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
		return tx.Entries(ctx, client.Scan{From: from, To: to})
	})
	if err != nil {
		return err
	}

	u.leases = served.leases
	return u.later.read(ctx, tx) // a continued Undo has not read the journal yet
}

func (u *Undo) suspendIn(ctx context.Context, tx *client.Tx, st *state) error {
	present := st.base.history
	switch {
	case present.undo == u.ID:
		u.history = present
		return nil
	case present != u.Previewed.state.base.history:
		return errOtherHistory
	}

	// The keyspace may have been created again since the earlier snapshot.
	origin := min(present.origin, u.Earlier.state.base.history.origin)
	u.history = history{id: tx.StartTS(), firstEvent: unfinished, origin: origin, undo: u.ID, lastServed: tx.StartTS()}
	if present.isUndoing() {
		u.history.lastServed = present.lastServed
	}

	// What can reject the Undo comes first, so that the keyspace then remains in service.
	if _, err := u.nextRevision(tx, st); err != nil {
		return err
	}
	if err := u.later.read(ctx, tx); err != nil {
		return err
	}

	// A key that returns must not be newer than the journal, or it would count as damage.
	_, err := beginHistory(tx, st, u.history, max(st.revision, u.Earlier.state.revision), st.compacted)
	return err
}

func (u *Undo) nextRevision(tx *client.Tx, st *state) (int64, error) {
	revision := revisionSince(tx, u.history.origin)
	if revision <= max(st.revision, u.Earlier.state.revision)+1 {
		return 0, errClockBehind
	}
	return revision, nil
}

// foldAll also makes a sequencer's fold that is still in progress fail, which could overwrite keys.
func (u *Undo) foldAll(ctx context.Context) (err error) {
	for more := true; more && err == nil; {
		err = u.update(ctx, func(tx *client.Tx, st *state) error {
			entries := firstToFold(st.entries)
			more = len(entries) < len(st.entries)
			if len(entries) == 0 {
				return nil
			}
			return errors.Join(putChanges(tx, entries), putFolded(tx, entries[len(entries)-1]))
		})
	}
	return err
}

// update locks the history, so that nothing commits after Finish, or after another Undo has taken over.
func (u *Undo) update(ctx context.Context, write func(*client.Tx, *state) error) error {
	return updateHistory(ctx, u.Client, func(tx *client.Tx, st *state) error {
		if !st.base.history.isUndoing() {
			return errOtherHistory
		}
		if err := expectHistory(ctx, tx.GetForUpdate, u.history.id); err != nil {
			return err
		}
		return write(tx, st)
	})
}

// Finished reports, after Suspend, whether an earlier process has completed all steps.
func (u *Undo) Finished() bool { return u.history.firstEvent != unfinished }

// MustKeep reports, after Suspend, whether writing a key would reverse a change that followed the
// preview. That is a put or a deletion of the key, or the end of the lease that it would get.
func (u *Undo) MustKeep(key client.Entry) bool {
	id := leaseOf(key.Value)
	return u.later.keys[string(key.Key)] || u.Previewed.leases[id].exists() && !u.leases[id].exists()
}

// Write stores some results of Keys, and deletes the keys whose value is nil. REQUIRES: !Finished().
func (u *Undo) Write(ctx context.Context, keys []client.Entry) error {
	var rows [][]byte
	for _, key := range keys {
		rows = append(rows, keyRow(key.Key))
	}

	return u.update(ctx, func(tx *client.Tx, st *state) error {
		stored, err := tx.BatchGet(ctx, rows)
		for i := 0; i < len(keys) && err == nil; i++ {
			value := keys[i].Value
			if kv, unreadable := decodeKeyValue(rows[i], value); unreadable == nil { // or the key is deleted
				value = encodeKeyValue(kv, st.version)
			}
			if !bytes.Equal(stored[i], value) {
				err = errors.Join(setRow(tx, rows[i], value), u.rebind(ctx, tx, keys[i], leaseOf(stored[i])))
			}
		}
		return err
	})
}

// rebind moves a key from its last lease to the one in its value, which it adds if that is missing.
func (u *Undo) rebind(ctx context.Context, tx *client.Tx, key client.Entry, last int64) error {
	if last != 0 {
		if err := tx.Delete(boundRow(last, key.Key)); err != nil {
			return err
		}
	}

	l := u.earlierLease(leaseOf(key.Value))
	if !l.exists() {
		return nil
	}
	if err := tx.Put(boundRow(l.id, key.Key), boundValue); err != nil {
		return err
	}

	if _, found, err := tx.Get(ctx, leaseRow(l.id)); found || err != nil {
		return err
	}
	return errors.Join(tx.Put(leaseRow(l.id), l.encode()), tx.Put(l.dueRow(), l.encode()))
}

// Finish lets gateways serve the keyspace again, and returns the first revision of its new history.
func (u *Undo) Finish(ctx context.Context) (revision int64, _ error) {
	err := updateHistory(ctx, u.Client, func(tx *client.Tx, st *state) (err error) {
		h := st.base.history
		switch {
		case h.undo != u.ID:
			return errOtherHistory
		case !h.isUndoing():
			revision = h.firstEvent
			return nil
		}

		if revision, err = u.nextRevision(tx, st); err != nil {
			return err
		}
		h.firstEvent = revision
		return beginFoldedHistory(tx, st, h, revision, revision)
	})
	return revision, err
}

// maxLaterBytes limits the memory of a laterWrites.
const maxLaterBytes = 64 << 20

// laterWrites collects the keys that have changed since a position. A comparison of two snapshots
// would miss a key that was put and deleted again.
type laterWrites struct {
	end  position
	keys map[string]bool
	size int
}

// read continues to the end of the journal in the snapshot of tx.
func (w *laterWrites) read(ctx context.Context, tx *client.Tx) error {
	journal := journalReader{tx: tx}
	for e, err := range journal.entries(ctx, w.end) {
		if err != nil {
			return err
		}

		// Entries without a revision are trimmed even from an idle keyspace. They have changed no key.
		if e.from.revision != w.end.revision {
			return errPreviewCompacted
		}
		w.end = e.to

		for _, c := range e.changes {
			if key := string(c.row[1:]); c.row[0] == etcdrow.Key && !w.keys[key] {
				w.keys[key] = true
				w.size += rowOverhead + len(key)
			}
		}
		if w.size > maxLaterBytes {
			return errTooManyWrites
		}
	}
	return nil
}
