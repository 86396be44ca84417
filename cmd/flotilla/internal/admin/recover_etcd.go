package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// undoAfterRebuild names a time, because the backup job goes on to copy the damaged state.
const undoAfterRebuild = "flotilla undo --keyspace NAME --from-backup URL --at TIME-BEFORE-THE-LOSS"

// noteEtcdKeyspaces warns that a recovery can move etcd keyspaces back in time.
func noteEtcdKeyspaces(ctx context.Context, con *command.Console, api *admin.Client) {
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil { // this must not prevent a recovery
		return
	}

	var names []string
	for _, k := range list.Keyspaces {
		if k.Etcd() {
			names = append(names, k.Name)
		}
	}
	if len(names) > 0 {
		con.Notef("lost writes can make these etcd keyspaces repeat revisions: %s; gateways stop serving "+
			"those with a recovered region until you restore them, or run flotilla keyspace restart-history",
			strings.Join(names, ", "))
	}
}

// recoverEtcdKeyspaces finds the keyspaces that a recovery has stopped, and rebuilds them if the user
// wants that. --yes is not enough: Kubernetes acts at once on keys that are missing, so its
// operator may want to stop it first.
func (r *hostRecovery) recoverEtcdKeyspaces() error {
	if err := r.step(r.findStoppedKeyspaces); err != nil || len(r.result.Stopped) == 0 {
		return err
	}

	question := fmt.Sprintf("These etcd keyspaces may have lost writes: %s.\n"+
		"With a recent backup, keep their clients stopped until "+undoAfterRebuild+" has followed the rebuild.\n"+
		"Rebuild them now from the keys that are left?", strings.Join(r.result.Stopped, ", "))
	if !r.rebuildEtcd && (r.yes || !r.con.CanAsk() || !r.con.Ask(r.host.clusterName, question)) {
		return nil
	}

	for _, name := range r.result.Stopped {
		if err := r.step(func(ctx context.Context) error { return r.rebuildKeyspace(ctx, name) }); err != nil {
			return command.Advise(fmt.Errorf("rebuild keyspace %s: %w", name, err), "run the command again")
		}
	}
	r.result.Rebuilt, r.result.Stopped = r.result.Stopped, nil
	r.con.Notef("restart the programs that do not read their keys again after a compacted watch, such as Patroni")
	return nil
}

func (r *hostRecovery) findStoppedKeyspaces(ctx context.Context) error {
	return r.inKeyspace(ctx, "", func(s *scheduler.Client, _ *client.Client) error {
		catalog, err := s.Catalog(ctx)
		if err != nil {
			return err
		}

		// A reload replaces the rows of a standby, so they need no rebuild.
		if catalog.Standby.Follows() {
			r.con.Notef("this standby may have lost keys, and cannot be promoted until you have run flotilla standby reload")
			return nil
		}

		r.recoveredAt = make(map[string]client.Timestamp)
		for _, k := range catalog.Keyspaces {
			if k.RecoveredAt == 0 || k.State != keyspace.Enabled {
				continue
			}
			err := r.inKeyspace(ctx, k.Name, func(_ *scheduler.Client, c *client.Client) error {
				stopped, err := etcdstore.AwaitsRebuild(ctx, c, client.Timestamp(k.RecoveredAt))
				if stopped {
					r.result.Stopped = append(r.result.Stopped, k.Name)
					r.recoveredAt[k.Name] = client.Timestamp(k.RecoveredAt)
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("keyspace %s: %w", k.Name, err)
			}
		}
		return nil
	})
}

func (r *hostRecovery) rebuildKeyspace(ctx context.Context, name string) error {
	r.sayf("rebuilding keyspace %s", name)
	return r.inKeyspace(ctx, name, func(s *scheduler.Client, c *client.Client) error {
		if err := command.CheckServing(ctx, s); err != nil {
			return err
		}

		revision, repairs, err := etcdstore.Rebuild(ctx, c, etcdstore.RebuildOptions{RecoveredAt: r.recoveredAt[name]})
		for _, line := range repairs.Summary() {
			r.sayf("%s", line)
		}
		for _, row := range repairs.DroppedRows {
			r.sayf("  dropped row: %s", command.Printable(row))
		}
		for _, key := range repairs.Orphans {
			r.sayf("  key of a lost lease: %s", command.Printable(key))
		}

		if err == nil {
			r.sayf("keyspace %s has %s, and its history starts again at revision %d", name, command.Count(repairs.Keys, "key"), revision)
		}
		return err
	})
}

func (r *hostRecovery) inKeyspace(ctx context.Context, name string, do func(*scheduler.Client, *client.Client) error) error {
	cluster := r.host.cluster.AllowingEtcd()
	cluster.Keyspace = name
	return cluster.Connect(ctx, client.Options{AllKeyspaces: true}, do)
}

// stoppedEtcdError returns nil if all etcd keyspaces are served.
func (r *hostRecovery) stoppedEtcdError() error {
	if len(r.result.Stopped) == 0 {
		return nil
	}
	return command.Advise(
		command.NotMet("these etcd keyspaces are not served, because they may have lost writes: "+strings.Join(r.result.Stopped, ", ")),
		"before you add hosts, run flotilla recover hosts "+command.ShellQuote(r.host.folder)+" --rebuild-etcd; "+
			"with a recent backup, stop their clients first, and then run "+undoAfterRebuild)
}
