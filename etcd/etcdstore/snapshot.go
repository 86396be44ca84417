package etcdstore

import (
	"context"
	"errors"
	"iter"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// Rows returns the rows in [from, to) that a keyspace had at one moment, from the cluster or from a
// backup. An error is the last element.
type Rows = func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error]

// Snapshot has the keys and leases of one moment. Only the leases and the entries that were not
// folded are in memory.
type Snapshot struct {
	rows   Rows
	state  *state
	leases map[int64]lease
}

// ReadSnapshot reads all but the keys.
func ReadSnapshot(ctx context.Context, rows Rows) (*Snapshot, error) {
	s := &Snapshot{rows: rows, leases: make(map[int64]lease)}
	if err := s.readState(ctx); err != nil {
		return nil, err
	}

	for row, err := range s.scan(ctx, etcdrow.Lease) {
		if err != nil {
			return nil, err
		}
		l, err := decodeLease(row.Value)
		if err != nil {
			return nil, err
		}
		s.leases[l.id] = l
	}
	return s, nil
}

func (s *Snapshot) readState(ctx context.Context) error {
	root, err := getRow(ctx, s.rows, rowKey(etcdrow.History))
	if err != nil {
		return err
	}
	fold, err := getRow(ctx, s.rows, rowKey(etcdrow.Fold))
	if err != nil {
		return err
	}
	var c checkpoint
	if err := c.decode(root, fold); err != nil {
		return err
	}

	s.state = newState(c)
	var parts partJoiner
	for row, err := range s.rows(ctx, journalRow(c.folded), rowKey(etcdrow.History)) {
		if err != nil {
			return err
		}

		switch e, err := parts.add(client.Pair{Key: row.Key, Value: row.Value}); {
		case err != nil:
			return err
		case e == nil: // more parts follow
		case e.from != s.state.position:
			return errDamaged
		default:
			s.state.apply(e)
		}
	}

	if parts.next != 0 {
		return errDamaged
	}
	return nil
}

func getRow(ctx context.Context, rows Rows, key []byte) ([]byte, error) {
	for row, err := range rows(ctx, key, base.NextKey(key)) {
		return row.Value, err
	}
	return nil, nil
}

// scan returns the rows with a prefix, with the entries applied.
func (s *Snapshot) scan(ctx context.Context, prefix byte) iter.Seq2[client.Entry, error] {
	r := client.Prefix(rowKey(prefix))
	stored := func(visit func(row, value []byte) bool) error {
		for row, err := range s.rows(ctx, r.From, r.To) {
			if err != nil || !visit(row.Key, row.Value) {
				return err
			}
		}
		return nil
	}

	return func(yield func(client.Entry, error) bool) {
		visit := func(row, value []byte) bool { return yield(client.Entry{Key: row, Value: value}, nil) }
		if err := s.state.overlay(r, visit, stored); err != nil {
			yield(client.Entry{}, err)
		}
	}
}

// Keys returns the users' keys in order. Each value also encodes the key's revisions and its lease. None
// is compressed, so equal keys have equal values. An error is the last element, also if a key does not fit the journal or the leases.
func (s *Snapshot) Keys(ctx context.Context) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for row, err := range s.scan(ctx, etcdrow.Key) {
			var kv *mvccpb.KeyValue
			if err == nil {
				kv, err = s.decodeKey(row)
				row.Key = row.Key[1:]
			}
			if err == nil && etcdrow.IsCompressed(row.Value) {
				row.Value = encodeKeyValue(kv, etcdrow.FirstVersion)
			}
			if !yield(row, err) || err != nil {
				return
			}
		}
	}
}

// decodeKey also checks that the key fits the journal and the leases.
func (s *Snapshot) decodeKey(row client.Entry) (*mvccpb.KeyValue, error) {
	kv, err := decodeKeyValue(row.Key, row.Value)
	if err != nil {
		return nil, err
	}
	if kv.ModRevision > s.state.revision || kv.Lease != 0 && !s.leases[kv.Lease].exists() {
		return nil, errDamaged
	}
	return kv, nil
}

// CheckComplete returns an error for which IsIncomplete is true, if an import or an Undo was writing.
func (s *Snapshot) CheckComplete() error {
	if h := s.state.base.history; h.firstEvent == unfinished {
		return h.unfinishedError()
	}
	return nil
}

// IsDamaged reports whether an error describes a keyspace that needs Rebuild.
func IsDamaged(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, errUnknownFormat) ||
		errors.Is(err, errCopied) || errors.Is(err, errWentBack)
}
