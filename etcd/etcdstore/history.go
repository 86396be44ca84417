package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	emptyRevision  = 1 // of a keyspace that has never had a key
	neverCompacted = -1

	// unfinished is the firstEvent of a history whose import or undo has not finished.
	unfinished = -1

	maxClockDifference = time.Minute
)

// history is the value of the row that identifies a sequence of revisions.
type history struct {
	// id is the start of the transaction that wrote the row. A copy of the row has another start.
	id client.Timestamp

	firstEvent int64 // the events of lower revisions belong to another history

	// origin is a time in Unix microseconds. No copy of the keyspace has ever had a revision above the
	// number of microseconds since then, because no journal takes a million revisions in a second.
	origin int64

	// These are zero unless an Undo has begun the history.
	undo       int64            // its id
	lastServed client.Timestamp // the snapshot of the keyspace from before the Undo

	// suspended means that the keyspace has lost writes, or is being repaired. See putSuspended.
	suspended bool
}

func (h history) encode() []byte {
	switch {
	case h.suspended: // earlier releases ignore the last number
		return rowValue(nil, int64(h.id), h.firstEvent, h.origin, h.undo, int64(h.lastServed), 1)
	case h.undo != 0:
		return rowValue(nil, int64(h.id), h.firstEvent, h.origin, h.undo, int64(h.lastServed))
	}
	return rowValue(nil, int64(h.id), h.firstEvent, h.origin)
}

func decodeHistory(value []byte) (h history, err error) {
	var id, lastServed int64
	rest, err := parseRowValue(value, &id, &h.firstEvent, &h.origin)
	if len(rest) > 0 {
		rest, err = parseNumbers(rest, []*int64{&h.undo, &lastServed})
		h.suspended = len(rest) > 0
	}
	h.id, h.lastServed = client.Timestamp(id), client.Timestamp(lastServed)
	return h, err
}

func (h history) isUndoing() bool { return h.firstEvent == unfinished && h.undo != 0 }

// unfinishedError says what an unfinished history is waiting for.
func (h history) unfinishedError() error {
	if h.isUndoing() {
		return errUndoing
	}
	return errImporting
}

// revisionSince returns the first revision of a history that tx begins with an earlier origin.
func revisionSince(tx *client.Tx, origin int64) int64 {
	return max(time.Now().UnixMicro(), tx.StartTS().Time().UnixMicro()) - origin
}

// originOf returns the origin of a history that begins now at a revision. An early origin is safe.
func originOf(tx *client.Tx, revision int64) int64 {
	return min(time.Now().UnixMicro(), tx.StartTS().Time().UnixMicro()) - revision
}

// checkServable returns an error if the history is unfinished, or its rows are a copy.
func (h history) checkServable(ctx context.Context, kv *client.Client) error {
	if h.firstEvent == unfinished {
		return h.unfinishedError()
	}

	// Each rejected write of the row may have left the record of a rollback.
	versions, err := kv.History(ctx, rowKey(etcdrow.History))
	if err != nil {
		return err
	}
	for _, r := range versions.Records {
		if r.Effect == client.EffectPut && r.Start == h.id {
			return nil
		} else if r.Effect == client.EffectPut {
			break
		}
	}

	if versions.Lock != nil && versions.Lock.Start == h.id { // it has committed, because it was read
		return nil
	}
	return errCopied
}

// readHistory returns the present history, unless its row is missing or cannot be decoded.
func readHistory(ctx context.Context, kv *client.Client) (h history, readable bool, _ error) {
	tx, err := kv.BeginWith(ctx, snapshotIsolation)
	if err != nil {
		return h, false, err
	}
	value, _, err := tx.Get(ctx, rowKey(etcdrow.History))
	if err != nil {
		return h, false, err
	}

	h, err = decodeHistory(value)
	return h, err == nil, nil
}

// expectHistory reads the history with a method of a transaction, and checks its id.
func expectHistory(ctx context.Context, get func(context.Context, []byte) ([]byte, bool, error), id client.Timestamp) error {
	value, _, err := get(ctx, rowKey(etcdrow.History))
	if err != nil {
		return err
	}

	if h, err := decodeHistory(value); err != nil || h.id != id {
		return errOtherHistory
	}
	return nil
}

// beginHistory writes a history and its first entry, which follows st and leads to a revision. The
// entry conflicts with the next one of any open store, which then finds the new history.
func beginHistory(tx *client.Tx, st *state, h history, revision, compacted int64) (*entry, error) {
	h.id, h.suspended = tx.StartTS(), false
	e := st.nextEntry(h.id)
	e.history, e.to.revision, e.compacted = h.id, revision, compacted
	return e, errors.Join(tx.Put(rowKey(etcdrow.History), h.encode()), putEntry(tx, e))
}

// beginFoldedHistory is like beginHistory, and discards the changes that are not folded.
func beginFoldedHistory(tx *client.Tx, st *state, h history, revision, compacted int64) error {
	e, err := beginHistory(tx, st, h, revision, compacted)
	if err != nil {
		return err
	}
	return putFolded(tx, e)
}

// updateHistory runs a transaction on the present state, which is zero in an empty keyspace. It claims
// turns like a store, so that it also succeeds beside one that is busy.
func updateHistory(ctx context.Context, kv *client.Client, update func(*client.Tx, *state) error) error {
	var turn turn
	attempt := func(tx *client.Tx) (st *state, conflict bool, err error) {
		defer turn.keep(ctx, kv)()

		if st, err = loadAnyState(ctx, tx); err != nil {
			return nil, false, err
		}
		if err := update(tx, st); err != nil {
			return nil, false, err
		}

		err = commitAndSettle(ctx, kv, tx)
		return st, errors.Is(err, client.ErrConflict), err
	}

	for {
		began := time.Now()
		tx, err := kv.BeginWith(ctx, snapshotIsolation)
		if err != nil {
			return err
		}

		st, conflict, err := attempt(tx)
		if !conflict {
			return err
		}
		if st.revision != 0 {
			turn.lost(ctx, kv, tx.StartTS(), time.Since(began))
		}
	}
}

func loadAnyState(ctx context.Context, tx *client.Tx) (*state, error) {
	base, err := readCheckpoint(ctx, tx)
	if err == nil {
		return loadState(ctx, tx, base)
	}
	if !errors.Is(err, errNoHistory) {
		return nil, err
	}

	reserved := false
	for row, err := range tx.Range(ctx, client.Scan{Limit: 2}) {
		if err != nil {
			return nil, err
		}
		if !IsPlaceholder(row.Key, row.Value) {
			return nil, errForeignKeys
		}
		reserved = true
	}
	if reserved {
		return nil, errRestoring
	}
	return new(state), nil
}

// Create sets an empty keyspace up for a Store. It does nothing if that has been done.
func Create(ctx context.Context, kv *client.Client) error {
	return updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if st.revision != 0 {
			return nil
		}
		return beginFoldedHistory(tx, st, history{origin: originOf(tx, emptyRevision)}, emptyRevision, neverCompacted)
	})
}

// Restart begins a new history with the same keys and leases, and returns its revision. That is above
// every revision that any copy of the keyspace has had, also if one backup is restored twice. All
// earlier revisions are compacted, so their watchers start again.
func Restart(ctx context.Context, kv *client.Client) (revision int64, err error) {
	if err := CheckClocks(ctx, kv); err != nil {
		return 0, err
	}
	return restart(ctx, kv, 0)
}

// restart allows for a copy whose clock is ahead of this cluster's, by moving the origin back.
func restart(ctx context.Context, kv *client.Client, ahead time.Duration) (revision int64, err error) {
	err = updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		origin := st.base.history.origin - ahead.Microseconds()
		revision = revisionSince(tx, origin)

		switch {
		case st.revision == 0:
			return errNoHistory
		case st.base.history.firstEvent == unfinished:
			return st.base.history.unfinishedError()
		case revision <= st.revision+1:
			return errClockBehind
		}

		_, err := beginHistory(tx, st, history{firstEvent: revision, origin: origin}, revision, revision)
		return err
	})
	return revision, err
}

// CheckClocks returns when the later of the two clocks is plausible, and running. Revisions from a
// clock that is ahead, or stands still, would repeat after the next restore.
func CheckClocks(ctx context.Context, kv *client.Client) error {
	const pause = 200 * time.Millisecond

	for last := client.Timestamp(0); ; time.Sleep(pause) {
		now, err := kv.Now(ctx)
		switch ahead := time.Until(now.Time()); {
		case err != nil:
			return err
		case ahead.Abs() > maxClockDifference:
			return errClocksDiffer
		case ahead <= 0 || last != 0 && now.Time().Sub(last.Time()) >= pause/2:
			return nil
		}
		last = now
	}
}
