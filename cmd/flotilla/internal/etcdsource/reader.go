package etcdsource

import (
	"context"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/bulk"
)

// Pages grow towards pageBytes. They should be large, because etcd counts all remaining keys for each.
const (
	firstPageKeys = 32
	mostPageKeys  = 8192
	pageBytes     = 4 << 20

	mostLeases = 1 << 16 // that a reader remembers
)

// Reader returns the keys that have a prefix, in order.
type Reader struct {
	ClusterID uint64
	Revision  int64
	NoExpiry  bool // leases are ignored; set it before the first key is read

	conn     *connection
	from, to []byte // the keys that no page has had yet
	more     bool
	pageKeys int64
	page     []*mvccpb.KeyValue
	leases   map[int64]int64 // the Unix time at which each ends
}

// Open connects to etcd, and chooses its present revision. The caller must call Close.
func Open(ctx context.Context, o Options, prefix []byte) (*Reader, error) {
	conn, err := dial(o)
	if err != nil {
		return nil, command.Usage(err)
	}
	r := &Reader{conn: conn, from: prefix, to: base.PrefixEnd(prefix), more: true, pageKeys: firstPageKeys, leases: make(map[int64]int64)}
	if len(r.from) == 0 {
		r.from = []byte{0} // the smallest key
	}
	if r.to == nil {
		r.to = []byte{0} // as an end, this means that there is none
	}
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
	for len(r.page) == 0 {
		if !r.more {
			return row, io.EOF
		}
		if err := r.nextPage(ctx); err != nil {
			return row, r.conn.explain(ctx, err)
		}
	}
	kv := r.page[0]
	r.page, row = r.page[1:], bulk.Row{Key: kv.Key, Value: kv.Value}
	if kv.Lease != 0 && !r.NoExpiry {
		if row.Expires, err = r.leaseEnd(ctx, kv.Lease); err != nil {
			return row, r.conn.explain(ctx, err)
		}
	}
	return row, nil
}

func (r *Reader) nextPage(ctx context.Context) error {
	page, err := r.fetch(ctx, r.pageKeys)
	if status.Code(err) == codes.ResourceExhausted && r.pageKeys > 1 { // the values have become larger
		r.pageKeys = max(r.pageKeys/16, 1)
		return nil
	}
	if err != nil {
		return err
	}
	if r.page, r.more = page.Kvs, page.More && len(page.Kvs) > 0; r.more {
		size := 1
		for _, kv := range r.page {
			size += len(kv.Key) + len(kv.Value)
		}
		r.from = base.NextKey(r.page[len(r.page)-1].Key)
		r.pageKeys = max(min(int64(len(r.page))*pageBytes/int64(size), 4*r.pageKeys, mostPageKeys), 1)
	}
	return nil
}

func (r *Reader) fetch(ctx context.Context, keys int64) (page *etcdserverpb.RangeResponse, err error) {
	err = r.conn.call(ctx, func(ctx context.Context) error {
		page, err = etcdserverpb.NewKVClient(r.conn.ClientConn).Range(ctx, &etcdserverpb.RangeRequest{Key: r.from, RangeEnd: r.to, Limit: keys, Revision: r.Revision})
		return err
	})
	return page, err
}

// leaseEnd returns a time in the past for a lease that has ended since the revision.
func (r *Reader) leaseEnd(ctx context.Context, lease int64) (int64, error) {
	if end, known := r.leases[lease]; known {
		return end, nil
	}
	if len(r.leases) == mostLeases {
		clear(r.leases)
	}
	err := r.conn.call(ctx, func(ctx context.Context) error {
		response, err := etcdserverpb.NewLeaseClient(r.conn.ClientConn).LeaseTimeToLive(ctx, &etcdserverpb.LeaseTimeToLiveRequest{ID: lease})
		if err == nil && response.TTL < 0 {
			r.leases[lease] = 1
		} else if err == nil {
			r.leases[lease] = time.Now().Unix() + response.TTL + 1 // etcd rounds down
		}
		return err
	})
	return r.leases[lease], err
}
