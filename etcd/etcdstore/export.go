package etcdstore

import (
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// exportHoldTTL is how long the hold of an export outlasts a gateway that dies.
const exportHoldTTL = 2 * time.Minute

var errExportCollected error = &failure{codes.Aborted, "garbage collection has deleted versions that the snapshot " +
	"had not read yet: try again after flotilla gc hold, and see the gateway's log for why it could not hold them itself"}

// An Exporter receives the contents of a keyspace. ttl is the granted time in seconds.
type Exporter interface {
	AddLease(ctx context.Context, id, ttl int64) error
	AddKey(ctx context.Context, kv *mvccpb.KeyValue) error
}

// Export passes all leases and keys of the present revision to an Exporter, and returns the revision.
//
// It reads the rows at one timestamp, so neither writes nor compactions disturb it. Meanwhile it holds
// back the garbage collection of the whole cluster, so the Exporter must not wait for a client.
func (s *Store) Export(ctx context.Context, to Exporter) (revision int64, _ error) {
	// The rows alone do not show that a keyspace is a copy, or has lost writes.
	if _, err := s.Sync(ctx); err != nil {
		return 0, err
	}

	at, release, err := s.holdPresent(ctx)
	if err != nil {
		return 0, err
	}
	defer release()

	snapshot, err := ReadSnapshot(ctx, rowsAt(s.kv, at))
	if err == nil {
		err = snapshot.export(ctx, to)
	}
	switch {
	case errors.Is(err, client.ErrTooOld):
		return 0, errExportCollected
	case err != nil:
		return 0, err
	}
	return snapshot.state.revision, nil
}

// holdPresent returns a new timestamp, and keeps its versions if the scheduler allows that. An older
// one does not. Most exports end within the keyspace's life time anyway, and the others fail.
func (s *Store) holdPresent(ctx context.Context) (at client.Timestamp, release func(), err error) {
	if s.scheduler != nil {
		cluster := bulk.Cluster{Scheduler: s.scheduler, KV: s.kv, Transactional: true}
		hold, err := cluster.Hold(ctx, etcdrow.SnapshotHoldPrefix+rand.Text(), 0, exportHoldTTL)
		if err == nil {
			return hold.At, func() { hold.Release(ctx) }, nil
		}
		if ctx.Err() != nil {
			return 0, nil, err
		}
		s.log.Warn("a snapshot cannot hold back garbage collection, and fails if it outlasts the keyspace's history", "err", err)
	}

	at, err = s.kv.Now(ctx)
	return at, func() {}, err
}

func rowsAt(kv *client.Client, at client.Timestamp) Rows {
	return func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
		return func(yield func(client.Entry, error) bool) {
			err := kv.ViewWith(ctx, client.ViewOptions{At: at}, func(tx *client.Tx) error {
				for row, err := range tx.Entries(ctx, client.Scan{From: from, To: to}) {
					if err != nil || !yield(row, nil) {
						return err
					}
				}
				return nil
			})
			if err != nil {
				yield(client.Entry{}, err)
			}
		}
	}
}

func (s *Snapshot) export(ctx context.Context, to Exporter) error {
	if err := s.CheckComplete(); err != nil {
		return err
	}

	for _, l := range s.leases {
		// A revoked lease that still has keys must end, with the rest of them, as soon as possible.
		if !l.live() {
			l.ttl = minTTL
		}
		if err := to.AddLease(ctx, l.id, l.ttl); err != nil {
			return err
		}
	}

	for row, err := range s.scan(ctx, etcdrow.Key) {
		if err != nil {
			return err
		}
		kv, err := s.decodeKey(row)
		if err != nil {
			return err
		}
		if err := to.AddKey(ctx, kv); err != nil {
			return err
		}
	}
	return nil
}
