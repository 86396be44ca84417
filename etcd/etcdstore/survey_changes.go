package etcdstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"iter"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/overlay"
)

const (
	// surveySortBytes is the memory in which a survey sorts changes, before it needs temporary files.
	surveySortBytes = 32 << 20

	// keyHeadBytes is the most that the version and the four numbers take in the value of a key's row.
	keyHeadBytes = 1 + 4*binary.MaxVarintLen64
)

var digestSeed = maphash.MakeSeed()

// digestOf never returns 0.
func digestOf(value []byte) uint64 { return max(maphash.Bytes(digestSeed, value), 1) }

// lastChange is the last change of a row in the journal. Of a key's value, it may have only the head.
type lastChange struct {
	repair
	revision int64
	overdue  bool // it comes from an entry that is folded, so the row should have it
}

// isIn reports whether a stored row has the change, or is that of a key which was changed later.
func (c *lastChange) isIn(row, stored []byte) bool {
	if c.digest == 0 && bytes.Equal(stored, c.value) || c.digest != 0 && c.digest == digestOf(stored) {
		return true
	}

	kv, err := parseKey(row, stored)
	return row[0] == etcdrow.Key && err == nil && kv.ModRevision > c.revision
}

func (c *lastChange) encode() []byte {
	var overdue int64
	if c.overdue {
		overdue = 1
	}
	return rowValue(c.value, int64(c.digest), c.revision, overdue)
}

func decodeLastChange(encoded []byte) *lastChange {
	var c lastChange
	var digest, overdue int64
	if value, _ := parseRowValue(encoded, &digest, &c.revision, &overdue); len(value) > 0 { // encode has written it
		c.value = value
	}
	c.digest, c.overdue = uint64(digest), overdue != 0
	return &c
}

// lastChanges sorts the changes of a journal by their rows, and keeps the last change of each row.
type lastChanges struct {
	sorter  *overlay.Builder
	tempDir string
}

func newLastChanges(tempDir string) *lastChanges {
	return &lastChanges{overlay.NewBuilder(tempDir, surveySortBytes), tempDir}
}

func (l *lastChanges) close() { l.sorter.Close() }

func (l *lastChanges) clear() { l.sorter.Reset(keyspace.Range{}) }

func (l *lastChanges) add(ctx context.Context, c *change, overdue bool) error {
	last := lastChange{repair{value: c.value}, c.revision, overdue}
	if c.row[0] == etcdrow.Key && len(c.value) > keyHeadBytes {
		last.repair = repair{c.value[:keyHeadBytes], digestOf(c.value)}
	}

	// The sorter's own advice names a flag, which only the commands that choose a directory have.
	err := l.sorter.Put(ctx, c.row, last.encode(), 0)
	if cause, onDisk := errors.AsType[*fs.PathError](err); onDisk && l.tempDir == "" {
		return fmt.Errorf("cannot sort the journal's keys in a temporary file: %w; "+
			"set TMPDIR to a writable directory with free space", cause)
	}
	return err
}

// join visits each row that is stored or has a change, in order. The value is nil if the row is not
// stored, and last is nil if it has no change.
func (l *lastChanges) join(
	ctx context.Context, stored []iter.Seq2[client.Entry, error], visit func(row, value []byte, last *lastChange),
) error {
	all := func(yield func(client.Entry, error) bool) {
		for _, rows := range stored {
			for row, err := range rows {
				if !yield(row, err) {
					return
				}
			}
		}
	}

	byKey := func(row *client.Entry, changed *bulk.Row) int { return bytes.Compare(row.Key, changed.Key) }
	for m, err := range bulk.Join(all, l.sorter.Rows(ctx), byKey) {
		switch row, changed := m.Left, m.Right; {
		case err != nil:
			return err
		case changed == nil:
			visit(row.Key, row.Value, nil)
		case row == nil:
			visit(changed.Key, nil, decodeLastChange(changed.Value))
		default:
			visit(row.Key, row.Value, decodeLastChange(changed.Value))
		}
	}
	return nil
}
