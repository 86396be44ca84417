//go:build linux

package standby

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const leaseTime = time.Hour

// An etcdWriter adds keys to Kubernetes's keyspace, and checks their revisions across both sites. Only
// one load may use it at a time, and its other methods need that load to be stopped.
type etcdWriter struct {
	t     *testing.T
	lease clientv3.LeaseID // is never renewed

	attempts     int
	lastRevision int64
	acknowledged map[string]int64 // the revision of each key
}

func newEtcdWriter(s *site) *etcdWriter {
	c := s.dialEtcd()
	defer func() { _ = c.Close() }() // no call is in progress

	w := &etcdWriter{t: s.t, acknowledged: make(map[string]int64)}
	wait.NoError(s.t, "the gateways grant a lease", func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
		defer cancel()

		granted, err := c.Grant(ctx, int64(leaseTime.Seconds()))
		if err == nil {
			w.lease = granted.ID
		}
		return err
	})
	return w
}

// puts returns a step that adds one key with the lease.
func (w *etcdWriter) puts(c *clientv3.Client) step {
	return func(ctx context.Context) error {
		w.attempts++
		key := fmt.Sprintf("/writer/%06d", w.attempts)
		response, err := c.Put(ctx, key, "written", clientv3.WithLease(w.lease))
		if err != nil {
			return err
		}

		revision := response.Header.Revision
		if revision <= w.lastRevision {
			w.t.Errorf("the revision %d follows %d", revision, w.lastRevision)
		}
		w.lastRevision, w.acknowledged[key] = revision, revision
		return nil
	}
}

// requireAll checks that no acknowledged key is lost.
func (w *etcdWriter) requireAll(keys map[string]row) {
	w.t.Helper()
	for key, revision := range w.acknowledged {
		require.Equal(w.t, etcdRow([]byte("written"), revision, revision, 1, int64(w.lease)), keys[key], "the acknowledged key %s", key)
	}
}

// requireRenewedLease checks that the lease's time has started again, and no earlier than a moment.
func (w *etcdWriter) requireRenewedLease(s *site, since time.Time) {
	w.t.Helper()
	c := s.dialEtcd()
	defer func() { _ = c.Close() }() // no call is in progress

	ctx, cancel := context.WithTimeout(w.t.Context(), wait.Deadline)
	defer cancel()
	left, err := c.TimeToLive(ctx, w.lease)
	require.NoError(w.t, err)

	// The response has whole seconds.
	require.GreaterOrEqual(w.t, time.Duration(left.TTL+1)*time.Second, leaseTime-time.Since(since), "the time of the lease")
}
