package etcdstore

import (
	"context"
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// partBytes is the part of an entry that one row holds.
const partBytes = 1 << 20

// journalRow returns the key of the first row of the entry that follows p.
func journalRow(p position) []byte { return rowKey(etcdrow.Journal, p.revision, p.index, 0) }

func putEntry(tx *client.Tx, e *entry) error { return putEncoded(tx, e.from, e.encode()) }

func putEncoded(tx *client.Tx, from position, encoded []byte) error {
	for _, row := range rowsOf(from, encoded) {
		if err := tx.Put(row.Key, row.Value); err != nil {
			return err
		}
	}
	return nil
}

// rowsOf returns the rows of an entry. The value of each begins with their number.
func rowsOf(from position, encoded []byte) (rows []client.Pair) {
	parts := slices.Collect(slices.Chunk(encoded, partBytes))
	for i, part := range parts {
		row := rowKey(etcdrow.Journal, from.revision, from.index, int64(i))
		rows = append(rows, client.Pair{Key: row, Value: rowValue(part, int64(len(parts)))})
	}
	return rows
}

// journalReader reads the journal in the snapshot of a transaction.
type journalReader struct {
	tx *client.Tx

	// entries sets these values when it reaches the end of the journal.
	history, claim []byte
}

// entries returns the entries from a position on. Some may have been trimmed, so the caller must
// check that each begins where the last has ended. An error is the last item.
func (r *journalReader) entries(ctx context.Context, from position) iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) {
		var parts partJoiner
		for row, err := range r.tx.Range(ctx, client.Scan{From: journalRow(from), To: rowKey(etcdrow.End)}) {
			if err != nil {
				yield(nil, err)
				return
			}

			switch row.Key[0] {
			case etcdrow.History:
				r.history = row.Value
				continue
			case etcdrow.Turn:
				r.claim = row.Value
				continue
			}

			e, err := parts.add(row)
			if err != nil {
				yield(nil, err)
				return
			}
			if e != nil && !yield(e, nil) {
				return
			}
		}

		if parts.next != 0 {
			yield(nil, errDamaged)
		}
	}
}

// entry returns the entry that has a revision, or nil if that is trimmed. It reads no other entry.
func (r *journalReader) entry(ctx context.Context, revision int64) (*entry, error) {
	from, err := r.find(ctx, revision)
	if err != nil {
		return nil, err
	}

	var parts partJoiner
	for row, err := range r.tx.Range(ctx, client.Scan{From: journalRow(from), To: rowKey(etcdrow.Journal, revision)}) {
		if err != nil {
			return nil, err
		}
		if e, err := parts.add(row); err != nil || e != nil && e.to.revision >= revision {
			return e, err
		}
	}

	if parts.next != 0 {
		return nil, errDamaged
	}
	return nil, nil
}

// partJoiner joins the rows of an entry.
type partJoiner struct {
	from    position
	next    int64
	encoded []byte
}

// add returns the entry that a row completes, or nil.
func (j *partJoiner) add(row client.Pair) (*entry, error) {
	var from position
	var part, parts int64
	if err := parseRowKey(row.Key, &from.revision, &from.index, &part); err != nil {
		return nil, err
	}
	payload, err := parseRowValue(row.Value, &parts)
	if err != nil {
		return nil, err
	}

	switch {
	case j.next == 0 && part == 0:
		j.from, j.encoded = from, slices.Clip(payload)
	case j.next == 0: // its first rows are trimmed
		return nil, nil
	case j.from == from && j.next == part:
		j.encoded = append(j.encoded, payload...)
	default:
		return nil, errDamaged
	}

	j.next++
	if j.next < parts {
		return nil, nil
	}
	j.next = 0
	return decodeEntry(from, j.encoded)
}

// find returns the position of the last entry that begins below a revision. That entry has the
// revision, if any has it. The result is zero if there is no such entry.
func (r *journalReader) find(ctx context.Context, revision int64) (p position, _ error) {
	last := client.Scan{
		From: rowKey(etcdrow.Journal), To: rowKey(etcdrow.Journal, revision),
		Reverse: true, KeyOnly: true, Limit: 1,
	}
	for row, err := range r.tx.Range(ctx, last) {
		if err == nil {
			err = parseRowKey(row.Key, &p.revision, &p.index, new(int64))
		}
		if err != nil {
			return position{}, err
		}
	}
	return p, nil
}
