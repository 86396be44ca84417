package etcdsource

import (
	"context"
	"io"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// etcd limits a response only by its number of keys, and small values say nothing about the next
// ones. So a page has no more keys than fit into maxResponse at etcd's default limit of 1.5 MiB
// each. After large values it has fewer, and aims at pageBytes.
const (
	mostPageKeys = 40
	pageBytes    = 4 << 20
)

// Reader returns the keys that have a prefix, in order.
type Reader struct {
	ClusterID uint64
	Revision  int64
	NoExpiry  bool // leases are ignored; set it before the first key is read

	conn     *connection
	prefix   []byte
	first    []byte // a key that the user may read
	cursor   cursor
	pageKeys int64
	page     []*mvccpb.KeyValue
	leases   leases
}

// Open connects to etcd, and chooses its present revision. The caller must call Close.
func Open(ctx context.Context, o Options, prefix []byte) (*Reader, error) {
	conn, err := dial(o)
	if err != nil {
		return nil, command.Usage(err)
	}
	r := &Reader{conn: conn, cursor: newCursor(prefix), pageKeys: mostPageKeys, leases: leases{conn: conn, ends: make(map[int64]int64)}}
	r.prefix, r.first = prefix, r.cursor.from

	first, err := r.fetch(ctx, 1)
	if err != nil {
		r.Close()
		return nil, conn.explain(ctx, err)
	}
	r.ClusterID, r.Revision = first.GetHeader().GetClusterId(), first.GetHeader().GetRevision()
	return r, nil
}

// Close closes the connection.
func (r *Reader) Close() { _ = r.conn.Close() } // nothing was written

// Next returns the next key, or io.EOF.
func (r *Reader) Next(ctx context.Context) (row bulk.Row, err error) {
	if err := r.fill(ctx); err != nil {
		return row, err
	}

	kv := r.page[0]
	row = bulk.Row{Key: kv.Key, Value: kv.Value}
	if kv.Lease != 0 && !r.NoExpiry {
		if row.Expires, err = r.leases.expiry(ctx, r.page); err != nil {
			return row, r.conn.explain(ctx, err)
		}
	}
	r.page = r.page[1:]
	return row, nil
}

// fill reads until r.page has a key, or returns io.EOF.
func (r *Reader) fill(ctx context.Context) error {
	for len(r.page) == 0 {
		if r.cursor.done {
			return io.EOF
		}
		if err := r.nextPage(ctx); err != nil {
			return r.conn.explain(ctx, err)
		}
	}
	return nil
}

func (r *Reader) nextPage(ctx context.Context) error {
	page, err := r.fetch(ctx, r.pageKeys)
	if tooLarge(err) && r.pageKeys > 1 { // this etcd allows larger values
		r.pageKeys = 1
		return nil
	}
	if err != nil {
		return err
	}

	r.page = page.Kvs
	r.cursor.advance(page)

	size := 0
	for _, kv := range r.page {
		size += len(kv.Key) + len(kv.Value)
	}
	if size > 0 {
		r.pageKeys = max(min(int64(len(r.page))*pageBytes/int64(size), 4*r.pageKeys, mostPageKeys), 1)
	}
	return nil
}

func (r *Reader) fetch(ctx context.Context, keys int64) (*etcdserverpb.RangeResponse, error) {
	return r.conn.fetch(ctx, &etcdserverpb.RangeRequest{Key: r.cursor.from, RangeEnd: r.cursor.end(), Limit: keys, Revision: r.Revision})
}
