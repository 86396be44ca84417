package etcdsource

import (
	"context"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/etcd/etcdsnapshot"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// Snapshot is like a Reader, for a snapshot file. The times of its leases count from its creation.
type Snapshot struct {
	NoExpiry bool // leases are ignored

	file  *etcdsnapshot.File
	began time.Time

	mu   sync.Mutex // an import that fails may close the Snapshot while it still reads ahead
	next func() (*mvccpb.KeyValue, error, bool)
	stop func()
}

// NewSnapshot returns the keys of a file that have a prefix, until ctx ends. The caller must call
// Close before it closes the file.
func NewSnapshot(ctx context.Context, file *etcdsnapshot.File, prefix []byte) *Snapshot {
	s := &Snapshot{file: file, began: time.Now()}
	s.next, s.stop = iter.Pull2(file.Keys(ctx, prefix))
	return s
}

// Close ends the reading.
func (s *Snapshot) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.stop()
}

// Next returns the next key, or io.EOF.
func (s *Snapshot) Next(ctx context.Context) (bulk.Row, error) {
	kv, err := s.NextExact(ctx)
	if err != nil {
		return bulk.Row{}, err
	}

	row := bulk.Row{Key: kv.Key, Value: kv.Value}
	if kv.Lease != 0 && !s.NoExpiry {
		row.Expires = s.began.Unix() + min(s.file.Leases[kv.Lease].Remaining, maxTTL) + 1 // Unix rounds down
	}
	return row, nil
}

// NextExact is like Next, but returns the key with its revisions, its version and its lease.
func (s *Snapshot) NextExact(context.Context) (*mvccpb.KeyValue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	kv, err, more := s.next()
	if !more {
		return nil, io.EOF
	}
	return kv, err
}

// Leases returns the ids of all leases.
func (s *Snapshot) Leases(context.Context) ([]int64, error) {
	return slices.Sorted(maps.Keys(s.file.Leases)), nil
}

// TimeToLive returns the granted and the remaining seconds of a lease.
func (s *Snapshot) TimeToLive(_ context.Context, id int64) (granted, remaining int64, _ error) {
	lease := s.file.Leases[id]
	return lease.Granted, lease.Remaining, nil
}
