//go:build linux

package standby

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

// differs begins the message of a failed comparison.
const differs = "the standby differs from the source's snapshot"

// outside stands for the keys outside all keyspaces of API V2.
const outside = ""

// A row is what a key has. For a key of etcd's API, the value includes the revisions and the lease.
type row struct {
	value    string
	deadline int64 // in Unix milliseconds, or 0
}

func etcdRow(value []byte, created, modified, version, lease int64) row {
	return row{value: fmt.Sprintf("created %d, modified %d, version %d, lease %d: %s", created, modified, version, lease, value)}
}

// contents has rows by keyspace and key.
type contents map[string]map[string]row

// keyspaces describes the present keyspaces by name, without their ids, which differ between the sites.
func (s *site) keyspaces() map[string]string {
	s.t.Helper()
	all := make(map[string]string)
	for _, k := range decode[keyspaceadmin.List](s.t, s.insist("keyspace", "list", "-o=json")).Keyspaces {
		all[k.Name] = fmt.Sprintf("%s, kind %q, prefix %q", k.State, k.Kind, k.Prefix)
	}
	return all
}

// contents reads the present keyspaces as of a time.
func (s *site) contents(at client.Timestamp) contents {
	s.t.Helper()
	all := contents{outside: s.rows(outside, at)}
	for name := range s.keyspaces() {
		all[name] = s.rows(name, at)
	}
	return all
}

// rows reads a keyspace as the administrator, whom a standby admits.
func (s *site) rows(keyspace string, at client.Timestamp) (rows map[string]row) {
	s.t.Helper()
	c := s.dial("admin", client.Options{Keyspace: keyspace, AllKeyspaces: true})
	defer c.Close()

	ctx, read := s.t.Context(), readRows
	if keyspace == outside {
		read = readOutside
	} else {
		space, err := c.Keyspace(ctx)
		require.NoError(s.t, err)
		if space.Etcd {
			read = readEtcdRows
		}
	}

	wait.NoError(s.t, fmt.Sprintf("a snapshot of keyspace %q in %s", keyspace, s.name), func() error {
		rows = make(map[string]row)
		return c.ViewAt(ctx, at, func(tx *client.Tx) error { return read(ctx, tx, rows) })
	})
	return rows
}

func readRows(ctx context.Context, tx *client.Tx, rows map[string]row) error {
	return readRange(ctx, tx, client.Scan{}, rows)
}

// readOutside stops at the first range of API V2. The test writes no such key after that range.
func readOutside(ctx context.Context, tx *client.Tx, rows map[string]row) error {
	return readRange(ctx, tx, client.Scan{To: []byte("r")}, rows)
}

func readRange(ctx context.Context, tx *client.Tx, keys client.Scan, rows map[string]row) error {
	for e, err := range tx.Entries(ctx, keys) {
		if err != nil {
			return err
		}

		r := row{value: string(e.Value)}
		if !e.Deadline.IsZero() {
			r.deadline = e.Deadline.UnixMilli()
		}
		rows[string(e.Key)] = r
	}
	return nil
}

// readEtcdRows reads the keys of etcd's API. The other rows of their keyspace change in a promotion.
func readEtcdRows(ctx context.Context, tx *client.Tx, rows map[string]row) error {
	snapshot, err := etcdstore.ReadSnapshot(ctx, func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
		return tx.Entries(ctx, client.Scan{From: from, To: to})
	})
	if etcdstore.IsDamaged(err) {
		rows["the keyspace"] = row{value: err.Error()} // a further attempt would not help
		return nil
	}
	if err != nil {
		return err
	}

	for e, err := range snapshot.Keys(ctx) {
		if err != nil {
			return err
		}
		n, value, err := faults.DecodeKey(e.Value)
		if err != nil {
			return err
		}
		rows[string(e.Key)] = etcdRow(value, n[0], n[1], n[2], n[3])
	}
	return nil
}

// servedEtcdRows reads Kubernetes's keyspace through the gateways.
func (s *site) servedEtcdRows() map[string]row {
	s.t.Helper()
	c := s.dialEtcd()
	defer func() { _ = c.Close() }() // no call is in progress

	rows := make(map[string]row)
	wait.NoError(s.t, "the gateways of "+s.name+" serve etcd's API", func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
		defer cancel()

		all, err := c.Get(ctx, "", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for _, kv := range all.Kvs {
			rows[string(kv.Key)] = etcdRow(kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
		}
		return nil
	})
	return rows
}

// differences describes the first few differences of each keyspace.
func differences(want, got contents) (found []string) {
	const shown = 4

	for _, name := range slices.Sorted(maps.Keys(want)) {
		both := maps.Clone(want[name])
		maps.Copy(both, got[name])
		maps.DeleteFunc(both, func(key string, _ row) bool { return want[name][key] == got[name][key] })

		for _, key := range slices.Sorted(maps.Keys(both))[:min(shown, len(both))] {
			w, g := want[name][key], got[name][key]
			found = append(found, fmt.Sprintf("keyspace %q, one of %d: %q has %.80q until %d, and should have %.80q until %d",
				name, len(both), key, g.value, g.deadline, w.value, w.deadline))
		}
	}
	return found
}

func (p *pair) requireSame(want, got contents, when string) {
	p.t.Helper()
	if found := differences(want, got); len(found) > 0 {
		p.t.Fatalf("%s %s:\n%s", differs, when, strings.Join(found, "\n"))
	}
}

// compare checks the standby's keys of one time against the source's of another, and returns them. The
// keyspaces must not have changed since then.
func (p *pair) compare(sourceAt, standbyAt client.Timestamp, when string) contents {
	p.t.Helper()
	require.Equal(p.t, p.source.keyspaces(), p.standby.keyspaces(), "the keyspaces %s", when)

	want, got := p.source.contents(sourceAt), p.standby.contents(standbyAt)
	p.requireSame(want, got, when)
	p.bank.audit(got[bankApp], sourceAt)

	var keys, expiring int
	for _, rows := range got {
		for _, r := range rows {
			keys++
			if r.deadline != 0 {
				expiring++
			}
		}
	}
	p.logf("the sites agree %s: %d keyspaces, %d keys, %d of them with deadlines", when, len(got)-1, keys, expiring)
	return got
}

// compareWhileFollowing stops the follower for a comparison. A follower finishes its step before it ends.
func (p *pair) compareWhileFollowing() {
	p.t.Helper()
	p.catchUp()

	follower := p.standby.follower
	require.NoError(p.t, follower.Stop(wait.Deadline))
	reached := lastMoment(follower)
	p.compare(reached, p.standby.now(), "while following")

	require.NoError(p.t, follower.Restart())
	wait.Until(p.t, "the follower continues", func() bool {
		require.NoError(p.t, follower.Exited())
		return lastMoment(follower) > reached
	})
}

// comparePromoted reads the standby as of its promotion, because its keys expire from then on.
func (p *pair) comparePromoted(sourceAt client.Timestamp) contents {
	p.t.Helper()
	promoted := p.compare(sourceAt, client.TimestampOf(p.standby.role().Since), "at the promotion")
	p.requireSame(contents{kubeApp: promoted[kubeApp]}, contents{kubeApp: p.standby.servedEtcdRows()}, "at its gateways")
	return promoted
}

// withoutExpired returns the rows whose deadline, if they have one, is after a time.
func (c contents) withoutExpired(by time.Time) contents {
	left := make(contents)
	for name, rows := range c {
		left[name] = maps.Clone(rows)
		maps.DeleteFunc(left[name], func(_ string, r row) bool { return r.deadline != 0 && r.deadline <= by.UnixMilli() })
	}
	return left
}
