package lab5

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab5"
)

// versions is an executor whose backend is the view of the current call.
type versions struct {
	backend.Backend // the executor only reads
	kv              *txn.KV
	view            engine.Snapshot
}

// New returns a reader of versions.
func New() suite.Versions {
	v := &versions{}
	v.kv = txn.New(v, txn.Options{Locks: memlock.NewTable(0)}) // it asks the engine for all locks
	return v
}

func (v *versions) RowKey(key []byte, at uint64) []byte {
	return binary.BigEndian.AppendUint64(mvcc.EncodeKey(key), ^at)
}

func (v *versions) SplitRowKey(row []byte) (key []byte, at uint64) {
	key, _ = mvcc.DecodeKey(row)
	return key, ^binary.BigEndian.Uint64(row[len(row)-8:])
}

func (v *versions) Get(view engine.Snapshot, key []byte, at uint64) (suite.Row, bool, error) {
	v.view = view
	p, found, err := v.kv.Get(context.Background(), region.Ref{}, txn.Read{At: at}, key)
	if errors.As(err, &p.Locked) {
		p.Key, found, err = key, true, nil
	}
	return rowOf(p), found, err
}

func (v *versions) Scan(view engine.Snapshot, from, to []byte, at uint64, limit int) (rows []suite.Row, err error) {
	v.view = view
	pairs, err := v.kv.Scan(context.Background(), region.Ref{}, txn.Read{At: at}, txn.Scan{Start: from, End: to, Limit: uint32(limit)})
	for _, p := range pairs {
		rows = append(rows, rowOf(p))
	}
	return rows, err
}

func rowOf(p txn.Pair) suite.Row {
	if p.Locked != nil {
		return suite.Row{Key: p.Key, LockedBy: p.Locked.Lock.Start}
	}
	return suite.Row{Key: p.Key, Value: p.Value}
}

func (v *versions) Garbage(view engine.Snapshot, safe uint64) (rows [][]byte, err error) {
	r := mvcc.NewReaderOf(view, nil, nil)
	defer func() { _ = r.Close() }() // the reads have reported their errors
	var w mvcc.Writes
	for g := r.Garbage(safe, math.MaxInt); err == nil; {
		var p mvcc.Progress
		if p.Key, err = g.Key(); p.Key == nil {
			break
		}
		_, err = g.Collect(&w, &p)
	}
	for _, op := range w.Ops() {
		if _, at := v.SplitRowKey(op.Key); op.CF == engine.Write && at != percolator.Newest { // the lab keeps rollback records
			rows = append(rows, op.Key)
		}
	}
	return rows, err
}

func (v *versions) OnLead(func(region, term uint64)) {}

func (v *versions) Snapshot(_ context.Context, _ region.Ref, o backend.Read) (backend.Snapshot, error) {
	o.Fresh()
	return whole{v.view}, nil
}

// whole is a borrowed view as that of one region.
type whole struct{ engine.Snapshot }

func (whole) Region() *metapb.Region { return &metapb.Region{} }
func (whole) Term() uint64           { return 1 }
func (whole) Floor() uint64          { return 0 }
func (whole) Close()                 {}
