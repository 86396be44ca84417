//go:build unix

package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// shortKeyspace is a prefix keyspace with a shorter history than the cluster's.
type shortKeyspace struct{ name, prefix, life string }

// addShortKeyspaces creates keyspaces, and waits until their safe points are ahead of the cluster's.
func (s *stage) addShortKeyspaces(t *testing.T, keyspaces ...shortKeyspace) {
	for _, k := range keyspaces {
		s.runUntilAccepted(t, "keyspace", "create", k.name, "--prefix", k.prefix)
		s.runUntilAccepted(t, "keyspace", "history", k.name, "--life-time", k.life)
	}

	ctx := within(t, time.Minute)
	check(t, process.Poll(ctx, storePoll, func() error {
		gc, _, err := s.Admin().RunGC(ctx)
		if err != nil {
			return err
		}
		for _, k := range gc.Keyspaces {
			if k.SafePoint.Timestamp <= gc.TxnSafePoint.Timestamp {
				return fmt.Errorf("keyspace %s has the cluster's safe point", k.Name)
			}
		}
		return nil
	}))
}

// runUntilAccepted repeats a command, which the scheduler rejects until all stores have reported.
func (s *stage) runUntilAccepted(t *testing.T, args ...string) {
	ctx := within(t, time.Minute)
	check(t, process.Poll(ctx, 200*time.Millisecond, func() error {
		_, err := s.Run(ctx, args...)
		return err
	}))
}

func TestTheSchedulerReadsCompactionsDespitePermissionsAndStates(t *testing.T) {
	t.Parallel()
	binary, err := process.Binary()
	check(t, err)
	certificates, err := process.NewCertificates(authority.Dir(t.TempDir()))
	check(t, err)
	ctx := within(t, 2*time.Minute)
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 1, Certificates: certificates})
	check(t, err)
	t.Cleanup(func() { _ = c.Kill() })

	s := &stage{Cluster: c}
	check(t, c.CreateEtcdKeyspace(ctx, "etcd"))
	s.runUntilAccepted(t, "keyspace", "history", "etcd", "--follow-compaction")
	for _, change := range [][]string{{"access", "enable", "--yes"}, {"keyspace", "disable", "etcd"}} {
		s.runUntilAccepted(t, change...)
		_, err := c.Run(ctx, "gc", "run")
		check(t, err)
	}
}
