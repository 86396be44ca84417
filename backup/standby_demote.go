package backup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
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
	catalog, err := conn.ReadCatalog(ctx)
	if err != nil {
		return time.Time{}, err
	}
	since := catalog.Standby.Since

	if conn.Transactional {
		slow := time.AfterFunc(10*time.Second, func() { o.notef("waiting for open transactions, which flotilla txn locks lists") })
		defer slow.Stop()
		if err := awaitLastCommit(ctx, conn); err != nil {
			return time.Time{}, err
		}
	}

	if _, err := conn.ChangeRole(ctx, standby.Request{Action: standby.Finalize, Position: keyspace.Position{At: since}}); err != nil {
		return time.Time{}, err
	}
	if catalog, err = conn.ReadCatalog(ctx); err != nil {
		return time.Time{}, err
	}
	return timeOf(catalog.Standby.Final), nil
}

// CheckSwitch returns an error if a planned switch could not finish after [Demote], because a store is
// down, or no job adds layers to a backup of all keys. It waits for the job's next layer, and changes
// nothing. It returns nil for a cluster that no standby would replace, such as a demoted one.
func CheckSwitch(ctx context.Context, cluster Cluster, o Options) error {
	conn, err := cluster.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	catalog, err := conn.ReadCatalog(ctx)
	if err != nil || catalog.Standby.Role != keyspace.Serving || catalog.Standby.Rehearsal || conn.Kind == kind.Raw {
		return err
	}

	if err := awaitLayer(ctx, conn, o); err != nil {
		return err
	}
	return conn.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		list, _, err := api.Stores(ctx)
		if err != nil {
			return err
		}
		for _, s := range list.Stores {
			if state := s.Store.StateName; state == "Disconnected" || state == "Down" {
				return problem.NotMet("start or remove it"+orForce,
					"the cluster is not demoted, because store %d does not answer, and every store must confirm a demotion", s.Store.ID)
			}
		}
		return nil
	})
}

const orForce = ", or add --force if no standby is to take over with --planned"

// awaitLayer returns when the backup job has added a layer. The job moves its hold to the end of each.
func awaitLayer(ctx context.Context, conn *remote.Connection, o Options) error {
	const advice = "start flotilla backup follow, with an --interval below a minute" + orForce
	slow := time.AfterFunc(2*pollInterval, func() { o.notef("waiting for the backup job's next layer; applications are still served") })
	defer slow.Stop()

	for first, began := uint64(0), time.Now(); ; {
		end, err := endOfChains(ctx, conn)
		if err != nil {
			return err
		}
		now, err := conn.Now(ctx)

		switch first = cmp.Or(first, end); {
		case err != nil || end > first:
			return err
		case end == 0:
			return problem.NotMet(advice, "the cluster is not demoted, because it has no continuous backup of all keys that a standby could follow")
		case max(now.Time().Sub(timeOf(end)), time.Since(began)) > plannedTimeout:
			return problem.NotMet(advice, "the cluster is not demoted, because its backup job has added no layer since %s, "+
				"so no standby would learn of the demotion", showTime(end))
		}
		if err := env.Real().Sleep(ctx, pollInterval/5); err != nil {
			return err
		}
	}
}

// endOfChains returns the latest end of the chains of all keys, or 0 if there is none.
func endOfChains(ctx context.Context, conn *remote.Connection) (end uint64, _ error) {
	var reported *admin.Backups
	if err := conn.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		reported, _, err = api.Backups(ctx)
		return err
	}); err != nil {
		return 0, err
	}

	// The chain of a cluster with raw keys counts as partial.
	holds, err := conn.Holds(ctx)
	for _, b := range slices.Concat(reported.Whole, reported.Partial) {
		if b.Keyspace == "" {
			end = max(end, heldEnd(holds, b.ID))
		}
	}
	return end, err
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

		// The time of timestamps cannot measure the round, because it stands still while it is ahead of the date.
		if err := env.Real().Sleep(ctx, quietTime); err != nil {
			return err
		}
		if roundEnd, err = conn.Now(ctx); err != nil {
			return err
		}
		rounds, changed = rounds+1, false
	}
	return errWatchEnded
}

// Resume lets a demoted cluster serve again, with the keys that it had. It fails if the cluster knows that
// its standby was promoted meanwhile, which only the cluster's follower can find out.
func Resume(ctx context.Context, cluster Cluster) error {
	return sendOnce(ctx, cluster, standby.Request{Action: standby.Resume})
}

// ForceResume is like [Resume], and takes the place of a standby that was promoted. That one then demotes
// itself, and the writes that it has taken are left behind.
func ForceResume(ctx context.Context, cluster Cluster) error {
	return sendOnce(ctx, cluster, standby.Request{Action: standby.Resume, Force: true})
}

// ReloadStandby permits the follower of a demoted cluster or a standby to replace all transactional keys
// with those of the newest chain. The cluster cannot be promoted until that load has ended.
func ReloadStandby(ctx context.Context, cluster Cluster) error {
	return sendOnce(ctx, cluster, standby.Request{Action: standby.Reload})
}

func sendOnce(ctx context.Context, cluster Cluster, req standby.Request) error {
	conn, err := cluster.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.ChangeRole(ctx, req)
	return err
}
