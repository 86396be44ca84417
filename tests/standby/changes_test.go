//go:build linux

package standby

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
)

// A change is something that an operator does at the source, while faults occur.
type change struct {
	name string
	do   func()
}

// prepareChanges writes what the changes need, and returns them in an order that the seed chooses.
func (p *pair) prepareChanges(k *kubernetes) []change {
	s := p.source
	s.createKeyspace("shop", "--kind=transactional")
	s.fill("shop", "order/", 300)
	s.createKeyspace("scratch", "--kind=transactional")
	s.fill("scratch", "old/", 100)
	s.fill(outside, "cache/", 200)
	s.fill(outside, "files/", 50)

	all := []change{
		{"keyspaces are created, and a user is revoked", func() {
			s.createKeyspace("files", "--prefix=files/")
			s.createKeyspace("late", "--kind=transactional")
			s.fill("late", "new/", 100)
			s.insist("keyspace", "create", "patroni", "--etcd", "--yes")
			s.insist("access", "revoke", "--user", reportsApp, "--yes")
		}},
		{"a keyspace is dropped, and another gets its name", func() {
			s.dropKeyspace("scratch")
			s.createKeyspace("scratch", "--kind=transactional")
			s.fill("scratch", "new/", 100)
		}},
		{"a range is deleted with its history", func() {
			s.destroyRange("cache/")
			s.fill(outside, "cache/", 20)
		}},
		{"orders are removed, and that is undone", func() {
			before := s.now()
			s.insist("kv", "rm", "--keyspace=shop", "--prefix=order/001", "--yes")
			s.fill("shop", "order/0002", 30)
			s.undo("shop", before)
			require.Equal(p.t, s.rows("shop", before), s.rows("shop", s.now()))
		}},
		{"a mistake in Kubernetes is undone", func() {
			// The API server panics if the key of its compactions vanishes, so the undo must not precede that key.
			// The sequencer commits with a timestamp that may be 50 ms older than the request. A read forces a later one.
			var before client.Timestamp
			wait.NoError(s.t, "the API server has begun to compact", func() error {
				before = s.now()
				if _, found := s.rows(kubeApp, before)["compact_rev_key"]; !found {
					return errors.New("it has not written its key")
				}
				return nil
			})

			k.await(http.MethodPost, configMaps, `{"metadata": {"name": "mistake"}}`, http.StatusCreated, http.StatusConflict)
			s.undo(kubeApp, before)
			k.await(http.MethodGet, configMaps+"/mistake", "", http.StatusNotFound)
		}},
	}
	p.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (s *site) createKeyspace(name string, flags ...string) {
	s.t.Helper()
	wait.NoError(s.t, "keyspace "+name+" is created", func() error {
		_, err := s.try(append([]string{"keyspace", "create", name, "--yes"}, flags...)...)
		if err != nil && strings.HasPrefix(s.keyspaces()[name], "enabled") {
			return nil
		}
		return err
	})
}

// dropKeyspace returns when the name is free again.
func (s *site) dropKeyspace(name string) {
	s.t.Helper()
	wait.NoError(s.t, "keyspace "+name+" is deleted", func() error {
		_, err := s.try("keyspace", "drop", name, "--now", "--yes")
		if state, exists := s.keyspaces()[name]; exists {
			return errors.Join(err, fmt.Errorf("it is %s", state))
		}
		return nil
	})
}

// fill writes keys with a prefix. Every third key has a deadline after the end of the test.
func (s *site) fill(keyspace, prefix string, count int) {
	s.t.Helper()
	c := s.dial("admin", client.Options{Keyspace: keyspace})
	defer c.Close()

	value := []byte(time.Now().String())
	wait.NoError(s.t, "the keys are written", func() error {
		return c.Update(s.t.Context(), func(tx *client.Tx) (err error) {
			for i := range count {
				key := fmt.Appendf(nil, "%s%05d", prefix, i)
				if i%3 == 0 {
					err = errors.Join(err, tx.PutTTL(key, value, 24*time.Hour))
				} else {
					err = errors.Join(err, tx.Put(key, value))
				}
			}
			return err
		})
	})
}

// destroyRange deletes keys outside all keyspaces as TiDB drops a table. It sends the request to every store.
func (s *site) destroyRange(prefix string) {
	s.t.Helper()
	credentials, err := s.TLS.Credentials(nil)
	require.NoError(s.t, err)

	request := &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte(prefix), EndKey: base.PrefixEnd([]byte(prefix))}
	for _, store := range s.Stores {
		wait.NoError(s.t, "the range is deleted", func() error {
			conn, err := network.Dial(store.Address, grpc.WithTransportCredentials(credentials))
			require.NoError(s.t, err)
			defer func() { _ = conn.Close() }() // no call is in progress

			ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
			defer cancel()
			response, err := tikvpb.NewTikvClient(conn).UnsafeDestroyRange(ctx, request)
			if response.GetError() != "" {
				return errors.New(response.Error)
			}
			return err
		})
	}
}

func (s *site) undo(keyspace string, to client.Timestamp) {
	s.t.Helper()
	s.insist("undo", "--keyspace", keyspace, fmt.Sprint("--at=", uint64(to)), "--yes")
}

// prune removes at least one chain. The standby has caught up, so it needs only the newest two.
func (p *pair) prune() {
	p.t.Helper()
	wait.NoError(p.t, "a chain is old enough to be removed", func() error {
		p.catchUp()
		out := p.source.run("backup", "prune", p.source.url(), "--keep=2")
		if !strings.Contains(out, "removed backup") {
			return errors.New(out)
		}
		p.logf("%d chains are pruned", strings.Count(out, "removed backup"))
		return nil
	})
}
