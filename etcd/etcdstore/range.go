package etcdstore

import (
	"bytes"
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// chunkBytes is the size after which a message of RangeStream takes no further key.
const chunkBytes = 1 << 20

// keyReader reads the keys of one revision.
type keyReader struct {
	*evaluation
	at       *state
	keysOnly bool
	try      func() (end func()) // if not nil, a long read may read ahead; see WithSpareTurns
}

// checkRevision returns a revision that can be read, or the latest one for 0 and below.
func (e *evaluation) checkRevision(revision int64) int64 {
	switch {
	case revision <= 0:
		return e.state.revision
	case revision > e.state.revision:
		check(rpctypes.ErrGRPCFutureRev)
	case revision < e.state.compacted:
		check(rpctypes.ErrGRPCCompacted)
	}
	return revision
}

// keysAt returns a reader of a revision, or of the latest one for 0 and below.
func (e *evaluation) keysAt(revision int64, keysOnly bool) keyReader {
	revision = e.checkRevision(revision)
	at := e.state
	if revision != at.revision {
		check(e.readStore(rowKey(etcdrow.Journal), func() (err error) {
			at, err = e.store.stateAt(e.ctx, e.state, revision)
			return err
		}))
	}
	return keyReader{evaluation: e, at: at, keysOnly: keysOnly}
}

// Range reads one key if end is nil. An empty end means no upper bound.
func (e *evaluation) Range(_ context.Context, key, end []byte, o mvcc.RangeOptions) (*mvcc.RangeResult, error) {
	result := &mvcc.RangeResult{Rev: e.state.revision}

	if end == nil {
		row := keyRow(key)
		switch value := e.getAt(row, e.checkRevision(o.Rev)); {
		case value == nil:
		case e.compared.has(key):
			k, err := parseKey(row, value)
			check(err)
			k.Value, result.KVs = nil, []*mvccpb.KeyValue{k.KeyValue}
		default:
			result.KVs = []*mvccpb.KeyValue{keyReader{evaluation: e, keysOnly: o.FastKeysOnly}.decode(row, value)}
		}
		result.Count = len(result.KVs)
		if o.CountOnly {
			result.KVs = nil
		}
		return result, nil
	}

	keys := e.keysAt(o.Rev, o.FastKeysOnly)
	from, to := keyRows(key, end)
	if req := e.selections.of(key); req != nil {
		result.KVs, result.Count = keys.selectKeys(req, from, to)
		return result, nil
	}

	if !o.CountOnly {
		keys.try = spareTurnsOf(e.ctx)
		keys.visit(from, to, o.Limit, func(kv *mvccpb.KeyValue) (more bool) {
			result.KVs = append(result.KVs, kv)
			return int64(len(result.KVs)) != o.Limit
		})
		result.Count = len(result.KVs)
	}

	if o.CountOnly || o.Limit > 0 && int64(len(result.KVs)) == o.Limit {
		result.Count = keys.count(from, to, result.KVs)
	}
	return result, nil
}

// visit passes the keys of the rows in [from, to) to a function, which is expected to take limit.
func (r keyReader) visit(from, to []byte, limit int64, take func(*mvccpb.KeyValue) (more bool)) {
	rows := client.Scan{From: from, To: to, Limit: expectedRows(limit)}
	r.visitRows(rows, func(row, value []byte) bool { return take(r.decode(row, value)) })
}

func expectedRows(limit int64) int { return int(min(max(limit, 0), 1<<30)) }

func (r keyReader) visitRows(rows client.Scan, visit func(row, value []byte) (more bool)) {
	if r.try == nil || r.batch != nil {
		rows.Internal = &scanopts.Options{Heads: r.keysOnly}
		r.checkRead(r.scan(r.at, rows, visit))
		return
	}

	ahead := readAhead{Store: r.store, at: r.at, heads: r.keysOnly, try: r.try}
	r.checkRead(r.at.overlay(rows, visit, func(visit func(row, value []byte) bool) error { return ahead.scan(r.ctx, rows, visit) }))
}

// decode returns a key that becomes a part of the response.
func (r keyReader) decode(row, value []byte) *mvccpb.KeyValue {
	kv := r.decodeRow(row, value)
	r.account(keyValueSize(kv))
	return kv
}

func (r keyReader) decodeRow(row, value []byte) *mvccpb.KeyValue {
	decode := decodeKeyValue
	if r.keysOnly {
		decode = decodeKey
	}

	kv, err := decode(row, value)
	check(err)
	return kv
}

func keyValueSize(kv *mvccpb.KeyValue) int { return rowOverhead + len(kv.Key) + len(kv.Value) }

// count returns the number of keys in the rows [from, to), of which page has the first ones.
func (r keyReader) count(from, to []byte, page []*mvccpb.KeyValue) (total int) {
	if bytes.Compare(from, to) >= 0 {
		return 0
	}

	known, found := r.store.counts.nearest(r.at, from, to)
	switch {
	case found:
		total = known.keys - r.countRows([]byte(known.from), from)
	case len(page) > 0:
		total = len(page) + r.countRows(rowAfter(page[len(page)-1]), to)
	default:
		total = r.countRows(from, to)
	}

	// The revisions of a batch may never commit. The evaluator reads one key more than it returns, so
	// the client's next page begins with the last one.
	if r.batch == nil && (found || total > r.store.thresholds.ShortCount) {
		r.store.counts.add(r.at, from, to, total)
		if returned := len(page) - 1; returned > 0 {
			r.store.counts.add(r.at, rowAfter(page[returned-1]), to, total-returned)
		}
	}
	return total
}

func (r keyReader) countRows(from, to []byte) (n int) {
	if r.fetchedRange(rowRange{from, to}) != nil {
		r.checkRead(r.scan(r.at, client.Scan{From: from, To: to, KeyOnly: true}, func(_, _ []byte) (more bool) {
			n++
			return true
		}))
		return n
	}

	r.checkRead(r.readStore(from, func() (err error) {
		n, err = counter{r.store, r.at, r.state.counts}.count(r.ctx, from, to)
		return err
	}))
	return n
}

func (r keyReader) checkRead(err error) {
	if r.at.base.at != r.state.base.at {
		err = compactedIfCollected(err)
	}
	check(err)
}

func rowAfter(kv *mvccpb.KeyValue) []byte { return base.NextKey(keyRow(kv.Key)) }

// RangeStream serves a request without sorting or filters in several messages, of which the last has
// the header and the count. It holds no state while send waits, so a compaction can end it.
func (s *Store) RangeStream(ctx context.Context, req *pb.RangeRequest, send func(*pb.RangeResponse) error) error {
	if req.CountOnly || len(req.RangeEnd) == 0 {
		resp, err := s.Range(ctx, req)
		if err != nil {
			return err
		}
		return send(resp)
	}

	stream := rangeStream{request: req}
	stream.from, stream.to = keyRows(req.Key, req.RangeEnd)
	if bytes.Equal(req.RangeEnd, []byte{0}) {
		stream.from, stream.to = keyRows(req.Key, nil)
	}

	for {
		chunk, err := serveRead(ctx, s, namedRows{}, req.Serializable, stream.next)
		if err != nil {
			return err
		}

		last := chunk.Header != nil
		if err := send(chunk); err != nil || last {
			return err
		}
	}
}

type rangeStream struct {
	request  *pb.RangeRequest
	from, to []byte // the remaining rows
	revision int64  // the latest one when the stream began
	sent     int64
	lastKeys int64 // of the last message
}

func (s *rangeStream) next(e *evaluation) (*pb.RangeResponse, error) {
	s.revision = cmp.Or(s.revision, e.state.revision)
	keys := e.keysAt(cmp.Or(max(s.request.Revision, 0), s.revision), s.request.KeysOnly)

	chunk := new(pb.RangeResponse)
	from, sent := s.from, s.sent
	keys.visit(from, s.to, s.lastKeys, func(kv *mvccpb.KeyValue) (more bool) {
		chunk.Kvs = append(chunk.Kvs, kv)
		sent++
		return e.read < chunkBytes && sent != s.request.Limit
	})
	if len(chunk.Kvs) > 0 {
		from = rowAfter(chunk.Kvs[len(chunk.Kvs)-1])
	}

	switch {
	case sent > 0 && sent == s.request.Limit:
		rest := keys.count(from, s.to, nil)
		chunk.Header, chunk.Count, chunk.More = header(s.revision), sent+int64(rest), rest > 0
	case e.read < chunkBytes:
		chunk.Header, chunk.Count = header(s.revision), sent
	}

	s.from, s.sent, s.lastKeys = from, sent, int64(len(chunk.Kvs))
	return chunk, nil
}
