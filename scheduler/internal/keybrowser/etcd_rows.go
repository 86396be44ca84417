package keybrowser

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxTailBytes limits the changes that a request holds. Gateways fold them about once a second.
const maxTailBytes = 64 << 20

var errUnreadable = errcode.New(errcode.FailedPrecondition, "an etcd keyspace cannot be shown: it is damaged, has the "+
	"format of a later release, or has just had very large writes; try again, or read it with etcdctl")

// etcdRows is a snapshot of a keyspace with etcd's API, as etcd/etcdstore/FORMAT.md describes it.
// That package builds on the cluster, so the scheduler does not import it. The keys of rows lack the
// keyspace's prefix here.
type etcdRows struct {
	tx     *client.Tx
	prefix []byte

	revision, compacted int64 // both 0 if the keyspace is not ready

	// The tail has the rows whose changes are only in the journal. A deleted one has the value nil.
	tail      map[string][]byte
	tailRows  []string // sorted
	tailBytes int
}

// readEtcd calls do with the present rows of the keyspace that has a prefix.
func (r reader) readEtcd(ctx context.Context, prefix []byte, do func(*etcdRows) error) error {
	return r.kv.View(ctx, func(tx *client.Tx) error {
		rows := &etcdRows{tx: tx, prefix: prefix, tail: make(map[string][]byte)}
		if err := rows.load(ctx); err != nil {
			return err
		}
		return do(rows)
	})
}

func rowKey(kind byte, numbers ...int64) []byte {
	row := []byte{kind}
	for _, n := range numbers {
		row = binary.BigEndian.AppendUint64(row, uint64(n))
	}
	return row
}

func (e *etcdRows) whole(row []byte) []byte { return slices.Concat(e.prefix, row) }

func (e *etcdRows) load(ctx context.Context) error {
	values, err := e.tx.BatchGet(ctx, [][]byte{e.whole(rowKey(etcdrow.History)), e.whole(rowKey(etcdrow.Fold))})
	if err != nil || values[0] == nil { // a restore writes the history last
		return err
	}

	var id, firstEvent, index int64
	if _, valid := etcdrow.Parse(values[0], &id, &firstEvent); !valid {
		return errUnreadable
	}
	if firstEvent < 0 { // an import or an undo has not finished
		return nil
	}
	if _, valid := etcdrow.Parse(values[1], &e.revision, &index, &e.compacted); !valid {
		return errUnreadable
	}
	return e.loadTail(ctx, index)
}

// loadTail applies the entries after the folded position. Each must begin where the last has ended.
func (e *etcdRows) loadTail(ctx context.Context, index int64) error {
	var entry []byte
	var part, parts int64
	next := func() []byte { return e.whole(rowKey(etcdrow.Journal, e.revision, index, part)) }
	for row, err := range e.tx.Range(ctx, client.Scan{From: next(), To: e.whole(rowKey(etcdrow.Journal + 1))}) {
		if err != nil {
			return err
		}
		payload, valid := etcdrow.Parse(row.Value, &parts)
		if !valid || !slices.Equal(row.Key, next()) || len(entry) > maxTailBytes {
			return errUnreadable
		}

		entry = append(entry, payload...)
		part++
		if part < parts {
			continue
		}
		if !e.apply(entry) {
			return errUnreadable
		}
		entry, part, index = nil, 0, index+1
	}

	if part != 0 {
		return errUnreadable
	}
	e.tailRows = slices.Sorted(maps.Keys(e.tail))
	return nil
}

func (e *etcdRows) apply(entry []byte) (valid bool) {
	var history, snapshot int64
	payload, valid := etcdrow.Parse(entry, &e.revision, &history, &snapshot, &e.compacted)
	return valid && etcdrow.ParseChanges(payload, maxTailBytes-e.tailBytes, func(c etcdrow.Change) {
		e.tail[string(c.Row)] = c.Value
		e.tailBytes += len(c.Row) + len(c.Value) + len(c.Previous)
	})
}

// scan visits the rows in [s.From, s.To) in order, until visit returns false. It reads s.Limit stored
// rows at a time.
func (e *etcdRows) scan(ctx context.Context, s client.Scan, visit func(row, value []byte) (more bool)) error {
	first, _ := slices.BinarySearch(e.tailRows, string(s.From))
	changed, end := e.tailRows[first:], s.To
	visitChangedBefore := func(bound []byte) (more bool) {
		for ; len(changed) > 0 && changed[0] < string(bound); changed = changed[1:] {
			if value := e.tail[changed[0]]; value != nil && !visit([]byte(changed[0]), value) {
				return false
			}
		}
		return true
	}

	s.From, s.To = e.whole(s.From), e.whole(s.To)
	for read := s.Limit; read == s.Limit && slices.Compare(s.From, s.To) < 0; {
		read = 0
		for stored, err := range e.tx.Range(ctx, s) {
			if err != nil {
				return err
			}
			row := stored.Key[len(e.prefix):]
			_, replaced := e.tail[string(row)]
			if !visitChangedBefore(row) || !replaced && !visit(row, stored.Value) {
				return nil
			}
			s.From = base.NextKey(stored.Key)
			read++
		}
	}
	visitChangedBefore(end)
	return nil
}
