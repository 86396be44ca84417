package keybrowser

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// View says how the etcd keyspaces appear.
type View int

// The views. In both, a key begins with the prefix of its keyspace.
const (
	Stored  View = iota // their rows
	Decoded             // the keys that etcd's clients see
)

const (
	leasesPerPage = 10

	// A count reads countBatch rows at a time. It stops early after its time.
	countBatch     = 1000
	totalCountTime = time.Second
	leaseCountTime = 100 * time.Millisecond
)

// etcdPrefix returns the prefix of a key's keyspace if the view decodes that, and otherwise nil.
func (r reader) etcdPrefix(view View, key []byte) []byte {
	if view != Decoded {
		return nil
	}
	for i := range r.catalog.Keyspaces {
		if k := &r.catalog.Keyspaces[i]; k.Etcd() && bytes.HasPrefix(key, keyspace.Txn.Prefix(k.ID)) {
			return keyspace.Txn.Prefix(k.ID)
		}
	}
	return nil
}

// keyRow returns the row of a key of the view Decoded.
func (e *etcdRows) keyRow(key []byte) []byte {
	return append(rowKey(etcdrow.Key), key[len(e.prefix):]...)
}

// scanKeys is like scan for the rows of keys, which it decodes.
func (e *etcdRows) scanKeys(ctx context.Context, s client.Scan, visit func(key, value []byte, k *admin.EtcdKey) bool) error {
	var fault error
	err := e.scan(ctx, s, func(row, stored []byte) bool {
		var k admin.EtcdKey
		var lease int64
		value, valid := etcdrow.Parse(stored, &k.CreateRevision, &k.ModRevision, &k.Version, &lease)
		if valid && etcdrow.IsCompressed(stored) {
			value, valid = etcdrow.Decompress(value)
		}
		if !valid {
			fault = errUnreadable
			return false
		}

		if lease != 0 {
			k.Lease = leaseName(lease)
		}
		return visit(e.whole(row[1:]), value, &k)
	})
	return cmp.Or(err, fault)
}

func leaseName(id int64) string { return fmt.Sprintf("%016x", id) }

// addEtcd is like addRegion, up to the end of the keyspace that has a prefix.
func (p *page) addEtcd(ctx context.Context, r reader, prefix []byte) error {
	return r.readEtcd(ctx, prefix, func(e *etcdRows) error {
		s := client.Scan{From: e.keyRow(p.next), To: rowKey(etcdrow.Key + 1), Limit: p.limit}
		if bytes.HasPrefix(p.to, prefix) {
			s.To = e.keyRow(p.to)
		}

		// The next keyspace begins with a prefix of the same length, even after a carry.
		p.next = make([]byte, len(prefix))
		copy(p.next, base.PrefixEnd(prefix))
		return e.scanKeys(ctx, s, func(key, value []byte, k *admin.EtcdKey) bool {
			return p.add(admin.ListedKey{Key: key, Etcd: k}, value)
		})
	})
}

// addEtcdDetail adds no versions, because a fold skips those that were replaced within its second.
func (r reader) addEtcdDetail(ctx context.Context, prefix []byte, d *admin.KeyDetail) error {
	return r.readEtcd(ctx, prefix, func(e *etcdRows) (err error) {
		row := e.keyRow(d.Key)
		if d.Region, _, err = r.locate(ctx, e.whole(row)); err != nil {
			return err
		}
		return e.scanKeys(ctx, only(row), func(_, value []byte, k *admin.EtcdKey) bool {
			setValue(d, value)
			d.Etcd = k
			return false
		})
	})
}

// Etcd describes an etcd keyspace, with its leases from a hexadecimal id on, which may be empty.
func (b *Browser) Etcd(ctx context.Context, name, firstLease string) (*admin.EtcdKeyspace, error) {
	first, err := strconv.ParseInt(cmp.Or(firstLease, "0"), 16, 64)
	if err != nil {
		return nil, invalid("lease must be the hexadecimal id of a lease")
	}

	shown := &admin.EtcdKeyspace{Page: []admin.EtcdLease{}}
	return shown, b.read(ctx, func(ctx context.Context, r reader) error {
		k := r.catalog.Named(name)
		if k == nil || !k.Etcd() {
			return errcode.New(errcode.NotFound, fmt.Sprintf("no etcd keyspace has the name %.100q: see flotilla keyspace list", name))
		}

		return r.readEtcd(ctx, keyspace.Txn.Prefix(k.ID), func(e *etcdRows) (err error) {
			shown.Revision, shown.Compacted = e.revision, max(e.compacted, 0)
			if shown.Keys, err = e.count(ctx, rowKey(etcdrow.Key), totalCountTime); err != nil {
				return err
			}
			if shown.Leases, err = e.count(ctx, rowKey(etcdrow.Lease), totalCountTime); err != nil {
				return err
			}
			return e.addLeases(ctx, first, shown)
		})
	})
}

// count counts the rows that have a prefix.
func (e *etcdRows) count(ctx context.Context, prefix []byte, limit time.Duration) (n admin.Count, err error) {
	s, began := client.Prefix(prefix), time.Now()
	s.KeyOnly, s.Limit = true, countBatch
	err = e.scan(ctx, s, func(_, _ []byte) bool {
		n.More = n.Count >= countBatch && time.Since(began) > limit
		if !n.More {
			n.Count++
		}
		return !n.More
	})
	return n, err
}

// addLeases adds a page of leases. It omits their stored deadlines, which may be minutes too late.
func (e *etcdRows) addLeases(ctx context.Context, first int64, to *admin.EtcdKeyspace) error {
	var values [][]byte
	s := client.Scan{From: rowKey(etcdrow.Lease, first), To: rowKey(etcdrow.Lease + 1), Limit: leasesPerPage + 1}
	if err := e.scan(ctx, s, func(_, value []byte) bool {
		values = append(values, slices.Clone(value))
		return len(values) < s.Limit
	}); err != nil {
		return err
	}

	for i, value := range values {
		var id, ttl, deadline int64
		if _, valid := etcdrow.Parse(value, &id, &ttl, &deadline); !valid {
			return errUnreadable
		}
		if i == leasesPerPage {
			to.Next = leaseName(id)
			break
		}

		keys, err := e.count(ctx, rowKey(etcdrow.Bound, id), leaseCountTime)
		if err != nil {
			return err
		}
		to.Page = append(to.Page, admin.EtcdLease{ID: leaseName(id), TTLSeconds: ttl, Keys: keys, Revoked: deadline == 0})
	}
	return nil
}
