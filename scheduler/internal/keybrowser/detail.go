package keybrowser

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Detail returns what the cluster holds for a key, which need not exist.
func (b *Browser) Detail(ctx context.Context, key []byte) (*admin.KeyDetail, error) {
	return b.DetailIn(ctx, Stored, key)
}

// DetailIn is like Detail, for a key of a view.
func (b *Browser) DetailIn(ctx context.Context, view View, key []byte) (*admin.KeyDetail, error) {
	if len(key) == 0 || len(key) > maxKeyBytes {
		return nil, invalid("key has %d bytes, and must have 1 to %d", len(key), maxKeyBytes)
	}
	d := &admin.KeyDetail{Key: key, Versions: []admin.KeyVersion{}}
	return d, b.read(ctx, func(ctx context.Context, r reader) (err error) {
		if prefix := r.etcdPrefix(view, key); prefix != nil {
			return r.addEtcdDetail(ctx, prefix, d)
		}
		if d.Region, _, err = r.locate(ctx, key); err != nil || r.kind == kind.Undecided {
			return err
		}
		if r.transactional(key) {
			return r.addHistory(ctx, d)
		}
		for pair, err := range r.kv.RangeTTL(ctx, only(key)) {
			if err != nil {
				return err
			}
			setValue(d, pair.Value)
			d.TTLSeconds, d.Deadline = int64(pair.TTL/time.Second), deadlineAfter(pair.TTL)
		}
		return nil
	})
}

// addHistory adds the lock, the versions and the value of a transactional key.
func (r reader) addHistory(ctx context.Context, d *admin.KeyDetail) error {
	h, more, err := r.kv.Internal().RecentHistory(ctx, d.Key, admin.MaxKeyVersions)
	if err != nil {
		return err
	}
	d.MoreVersions = more
	if l := h.Lock; l != nil {
		start := l.Start.Time()
		d.Lock = &admin.KeyLock{Kind: string(l.Effect), Start: uint64(l.Start), Time: start, Primary: l.Primary, TTLMillis: l.Expires.Sub(start).Milliseconds()}
	}
	for _, record := range h.Records {
		d.Versions = append(d.Versions, versionOf(record))
	}
	newest := slices.IndexFunc(h.Records, func(r client.Record) bool { return r.Effect == client.EffectPut || r.Effect == client.EffectDelete })
	switch {
	case newest >= 0 && h.Records[newest].Effect == client.EffectPut:
		setValue(d, h.Records[newest].Value)
		d.Deadline = h.Records[newest].Deadline.UTC()
	case newest < 0 && more: // the value is older than all these rollbacks
		for pair, err := range r.kv.Internal().PeekEntries(ctx, only(d.Key)) {
			if err != nil {
				return err
			}
			setValue(d, pair.Value)
			d.Deadline = pair.Deadline.UTC()
		}
	}
	return nil
}

func versionOf(r client.Record) admin.KeyVersion {
	v := admin.KeyVersion{Kind: string(r.Effect), Start: uint64(r.Start), Commit: uint64(r.Commit), Time: max(r.Commit, r.Start).Time(), Size: len(r.Value)}
	if r.Effect == client.EffectPut {
		v.Value, v.Deadline = new(beginning(r.Value, admin.MaxListedValue)), r.Deadline.UTC()
	}
	return v
}

func setValue(d *admin.KeyDetail, value []byte) {
	d.Value, d.Size = new(beginning(value, admin.MaxShownValue)), len(value)
}

// only returns a scan of one key.
func only(key []byte) client.Scan { return client.Scan{From: key, To: base.NextKey(key), Limit: 1} }

// deadlineAfter returns the deadline of a raw key, of which a store reports only the time left.
func deadlineAfter(ttl time.Duration) time.Time {
	if ttl <= 0 {
		return time.Time{}
	}
	return time.Now().Add(ttl).Truncate(time.Second).UTC()
}
