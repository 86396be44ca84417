package etcdsource

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// NextExact is like Next, but returns the key with its revisions, its version and its lease.
func (r *Reader) NextExact(ctx context.Context) (*mvccpb.KeyValue, error) {
	if err := r.fill(ctx); err != nil {
		return nil, err
	}

	kv := r.page[0]
	r.page = r.page[1:]
	return kv, nil
}

// At returns a reader of the same keys at another revision, for NextExact. It shares r's connection.
func (r *Reader) At(revision int64) *Reader {
	return &Reader{Revision: revision, conn: r.conn, cursor: newCursor(r.prefix), pageKeys: mostPageKeys}
}

// Leases returns the ids of all leases that exist now.
func (r *Reader) Leases(ctx context.Context) (ids []int64, _ error) {
	leases := etcdserverpb.NewLeaseClient(r.conn.ClientConn)
	err := r.conn.call(ctx, func(ctx context.Context) error {
		response, err := leases.LeaseLeases(ctx, &etcdserverpb.LeaseLeasesRequest{})
		for _, lease := range response.GetLeases() {
			ids = append(ids, lease.ID)
		}
		return err
	})
	if err != nil {
		return nil, r.conn.explain(ctx, err)
	}
	return ids, nil
}

// TimeToLive returns the granted and the remaining seconds of a lease, or zeros if it has ended.
func (r *Reader) TimeToLive(ctx context.Context, id int64) (granted, remaining int64, _ error) {
	leases := etcdserverpb.NewLeaseClient(r.conn.ClientConn)
	err := r.conn.call(ctx, func(ctx context.Context) error {
		response, err := leases.LeaseTimeToLive(ctx, &etcdserverpb.LeaseTimeToLiveRequest{ID: id})
		if err == nil && response.TTL >= 0 {
			granted, remaining = response.GrantedTTL, response.TTL
		}
		return err
	})
	if err != nil {
		return 0, 0, r.conn.explain(ctx, err)
	}
	return granted, remaining, nil
}

// PresentRevision returns the revision that etcd has reached by now.
func (r *Reader) PresentRevision(ctx context.Context) (int64, error) {
	response, err := r.conn.fetch(ctx, &etcdserverpb.RangeRequest{Key: r.first, CountOnly: true})
	if err != nil {
		return 0, r.conn.explain(ctx, err)
	}
	return response.GetHeader().GetRevision(), nil
}
