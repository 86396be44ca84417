package etcdsource

import (
	"bytes"
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/base"
)

const (
	mostLeases = 1 << 16 // that a reader remembers

	// maxTTL is a hundred years in seconds, just within the stores' limit. etcd allows 285 years.
	maxTTL = 100 * 365 * 24 * 60 * 60

	// ended is a Unix time in the past.
	ended = 1
)

// leases finds out when keys expire.
//
// etcd keeps no history of leases, and can only say when one ends now. That says nothing about a
// key that has left the lease since the revision, so the key's present lease decides.
type leases struct {
	conn *connection
	ends map[int64]int64 // Unix times, by lease

	present    map[string]int64 // the present leases of the next keys
	presentEnd []byte           // a key before this one that is not in present has been deleted
}

// expiry returns the Unix time at which the first of the keys expires, or 0. Calls must be in the
// order of the keys. The other keys only save later requests.
func (l *leases) expiry(ctx context.Context, keys []*mvccpb.KeyValue) (int64, error) {
	key, previous := keys[0].Key, keys[0].Lease
	if bytes.Compare(key, l.presentEnd) >= 0 {
		if err := l.readPresent(ctx, keys); err != nil {
			return 0, err
		}
	}

	for {
		lease, exists := l.present[string(key)]
		switch {
		case !exists:
			return l.end(ctx, previous)
		case lease == 0:
			return 0, nil
		case l.ends[lease] <= time.Now().Unix():
			delete(l.ends, lease) // it may have been renewed, or granted again
		}
		if end, err := l.end(ctx, lease); err != nil || end != ended {
			return end, err
		}

		// The key may have left the lease just before that ended.
		if err := l.readPresent(ctx, keys); err != nil || l.present[string(key)] == lease {
			return ended, err
		}
		previous = lease
	}
}

// readPresent reads the present lease of at least the first of the keys. It cannot use KeysOnly,
// with which etcd 3.7 omits the leases.
func (l *leases) readPresent(ctx context.Context, keys []*mvccpb.KeyValue) error {
	end := base.NextKey(keys[len(keys)-1].Key)
	page, err := l.conn.fetch(ctx, &etcdserverpb.RangeRequest{Key: keys[0].Key, RangeEnd: end, Limit: int64(len(keys))})
	if tooLarge(err) && len(keys) > 1 {
		return l.readPresent(ctx, keys[:1])
	}
	if err != nil {
		return err
	}

	l.present, l.presentEnd = make(map[string]int64), end
	for _, kv := range page.Kvs {
		l.present[string(kv.Key)] = kv.Lease
		if page.More {
			l.presentEnd = base.NextKey(kv.Key)
		}
	}
	return nil
}

// end returns the time at which a lease ends without renewal.
func (l *leases) end(ctx context.Context, lease int64) (int64, error) {
	if end, known := l.ends[lease]; known {
		return end, nil
	}
	if len(l.ends) == mostLeases {
		clear(l.ends)
	}

	err := l.conn.call(ctx, func(ctx context.Context) error {
		response, err := etcdserverpb.NewLeaseClient(l.conn.ClientConn).LeaseTimeToLive(ctx, &etcdserverpb.LeaseTimeToLiveRequest{ID: lease})
		if err == nil && response.TTL < 0 {
			l.ends[lease] = ended
		} else if err == nil {
			l.ends[lease] = time.Now().Unix() + min(response.TTL, maxTTL) + 2 // both are rounded down
		}
		return err
	})
	return l.ends[lease], err
}
