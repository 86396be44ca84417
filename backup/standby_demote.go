package backup

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// quietTime is how long a demoted cluster must have no commit before its writes count as ended.
const quietTime = time.Second

// Demote makes a cluster reject all applications, and stops the expiry of its keys. It returns when
// the open transactions have ended, with a time after the last write. Backups continue, and tell a
// standby that it has all writes. Demote can be repeated, and needs an administrator.
func Demote(ctx context.Context, cluster Cluster, o Options) (time.Time, error) {
	conn, err := cluster.connect(ctx)
	if err != nil {
		return time.Time{}, err
	}
	defer conn.Close()
	if conn.Kind == kind.Raw {
		return time.Time{}, problem.Because(ErrWrongKind, "flotilla backup create after stopping the applications",
			"the cluster holds raw keys, which no standby can follow")
	}

	if err := stopServing(ctx, conn); err != nil {
		return time.Time{}, err
	}
	if conn.Transactional {
		slow := time.AfterFunc(10*time.Second, func() { o.notef("waiting for open transactions, which flotilla txn locks lists") })
		defer slow.Stop()
		if err := awaitLastCommit(ctx, conn); err != nil {
			return time.Time{}, err
		}
	}

	if _, err := conn.ChangeRole(ctx, standby.Request{Action: standby.Finalize}); err != nil {
		return time.Time{}, err
	}
	catalog, err := conn.ReadCatalog(ctx)
	if err != nil {
		return time.Time{}, err
	}
	return timeOf(catalog.Standby.Final), nil
}

// stopServing needs every store. A store with an older catalog could lead a region and accept writes.
func stopServing(ctx context.Context, conn *remote.Connection) error {
	var unconfirmed []uint64
	for range 3 { // each request waits some seconds
		resp, err := conn.ChangeRole(ctx, standby.Request{Action: standby.Demote})
		if unconfirmed = resp.Unconfirmed; err != nil || len(unconfirmed) == 0 {
			return err
		}
	}
	return problem.NotMet("the same command when they run again or are removed, or flotilla standby resume to serve again",
		"the cluster is demoted, but the stores %v have not confirmed that, and may still accept writes", unconfirmed)
}

// awaitLastCommit returns when no transaction can commit any more.
//
// A transaction that has its locks may still commit, and at a later timestamp than the demotion. A mark
// of the watch shows that all locks from before it have ended. So the first round ends those locks,
// and a later round without a change shows that their commits have all been seen.
func awaitLastCommit(ctx context.Context, conn *remote.Connection) error {
	var roundEnd client.Timestamp
	rounds, changed := 0, false
	for e, err := range conn.KV.Watch(ctx, client.Watch{}) {
		switch {
		case err != nil:
			return err
		case e.Kind != client.EventResolved:
			changed = true
			continue
		case e.Position.Time < roundEnd:
			continue
		case rounds >= 2 && !changed:
			return nil
		}

		now, err := conn.Now(ctx)
		if err != nil {
			return err
		}
		roundEnd, rounds, changed = client.TimestampOf(now.Time().Add(quietTime)), rounds+1, false
	}
	return errWatchEnded
}

// Resume lets a demoted cluster serve again, with the keys that it had. No standby of it may have been
// promoted meanwhile, which Resume cannot check.
func Resume(ctx context.Context, cluster Cluster) error {
	return sendOnce(ctx, cluster, standby.Resume)
}

// ReloadStandby permits the follower of a demoted cluster or a standby to replace all transactional keys
// with those of the newest chain. The cluster cannot be promoted until that load has ended.
func ReloadStandby(ctx context.Context, cluster Cluster) error {
	return sendOnce(ctx, cluster, standby.Reload)
}

func sendOnce(ctx context.Context, cluster Cluster, action standby.Action) error {
	conn, err := cluster.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.ChangeRole(ctx, standby.Request{Action: action})
	return err
}
