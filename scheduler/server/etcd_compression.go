package server

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// runningBackupJob is the age of the last backup up to which its job is assumed to run still. It
// covers a job that runs every night. Stores reject an older job that the scheduler does not know of.
const runningBackupJob = 25 * time.Hour

// allowCompression lets the etcd keyspaces compress their values, as soon as every server and the backup
// job can read those. A cluster without such a keyspace keeps its feature level, and so can be downgraded.
// A standby follows the choice of its source.
func (s *Server) allowCompression(ctx context.Context, t *term) {
	for env.AwaitTick(ctx, s.env, time.Second) == nil {
		x, err := t.catalog.Index()
		switch {
		case err != nil:
		case x.CompressedEtcd:
			return
		case servesEtcd(x.Catalog) && !s.hasOlderReader(t):
			// The change fails while a store or a scheduler holds the level back, which flotilla status shows.
			_, err := t.catalog.Change(ctx, func(c *keyspace.Catalog) error {
				c.CompressedEtcd = true
				return nil
			})
			if err == nil {
				t.events.Record(ctx, "cluster", "etcd keyspaces compress their values from now on, so the cluster cannot return to 0.6.0")
			}
		}
	}
}

func servesEtcd(c *keyspace.Catalog) bool {
	return c.Standby.Role == keyspace.Serving &&
		slices.ContainsFunc(c.Keyspaces, func(k keyspace.Keyspace) bool { return k.Etcd() && k.State == keyspace.Enabled })
}

func (s *Server) hasOlderReader(t *term) bool {
	now := s.clusterEnv().Now()
	return t.backupJobs.hasOlder(t.backups.Show(now), now) || t.inspector.HasOlderGateway(etcdrow.CompressedVersion) ||
		len(t.cluster.HoldingBack(feature.CompressedEtcd.Level())) > 0
}

// backupJobs tells whether this release has sent the last report of a term, for whole and for partial backups.
type backupJobs struct{ whole, partial atomic.Bool }

func (j *backupJobs) note(partial, current bool) {
	if partial {
		j.partial.Store(current)
	} else {
		j.whole.Store(current)
	}
}

func (j *backupJobs) hasOlder(last health.Backups, now time.Time) bool {
	runs := func(b *health.Backup) bool { return b != nil && now.Sub(b.Time) < runningBackupJob }
	return runs(last.Whole) && !j.whole.Load() || runs(last.Partial) && !j.partial.Load()
}
