package backups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// restoredJSON is the output of restore.
type restoredJSON struct {
	Backup          infoJSON `json:"backup"`
	Keys            uint64   `json:"keys"`
	Bytes           uint64   `json:"bytes"`
	Expired         uint64   `json:"expired_keys"`
	SettingsApplied bool     `json:"settings_applied"`
	Keyspaces       []string `json:"keyspaces,omitempty"`

	// The moment that was restored.
	Time      time.Time `json:"time"`
	Timestamp uint64    `json:"timestamp,string,omitempty"`
	Layers    int       `json:"layers,omitempty"`

	Missing []missingJSON `json:"missing,omitempty"`

	EtcdRevisions map[string]int64 `json:"etcd_revisions,omitempty"`
}

// missingJSON is a range that may lack keys. An absent bound is no bound.
type missingJSON struct {
	Keyspace  string    `json:"keyspace,omitempty"`
	From      string    `json:"from,omitempty"`
	To        string    `json:"to,omitempty"`
	DeletedAt time.Time `json:"deleted_at"`
}

func jsonOfMissing(missing []backup.Missing) (all []missingJSON) {
	for _, m := range missing {
		all = append(all, missingJSON{m.Keyspace, command.Printable(m.From), command.Printable(m.To), m.DeletedAt})
	}
	return all
}

func (m missingJSON) String() string {
	text := "keys"
	if m.From != "" {
		text += " from " + m.From
	}
	if m.To != "" {
		text += " before " + m.To
	}
	if m.Keyspace != "" {
		text += " of " + keyspaces(m.Keyspace)
	}
	return text + ", deleted with their history by " + command.WallTime(m.DeletedAt)
}

// Restore returns the command restore.
func Restore(con *command.Console) *cobra.Command {
	var (
		f                command.Flags
		j                job
		o                backup.RestoreOptions
		at               command.Moment
		prefix, toPrefix string
		files            []string
		yes              bool
	)
	c := &cobra.Command{
		Use:   "restore URL",
		Short: "Load a backup into an empty range of a cluster",
		Long: `Load the newest backup at URL into a cluster of any size and engine, and compare the result with
the backup. The range of the restored keys must be empty. During the load, the stores reject
other writes to it, and a second restore. The command verifies the files that it needs before it
writes anything.

A chain is restored up to its last layer, or up to --at. flotilla backup list shows the possible
times. A time without a zone is in this machine's zone, and a time ago is by this machine's clock.

A backup of the whole cluster brings back its keyspaces, quotas and grants, which needs an
administrator. With --keyspace it loads only keys, into a keyspace that exists. An etcd keyspace
is restored only whole, and is created if missing.

If the backup's cluster had permissions on, the restore of a whole cluster turns them on before it
loads a key. A restore fails if they would stay off, unless you give --without-permissions.

If the cluster has other keys, the command shows what it would change in its settings and users,
and asks. A script then needs --yes.

Keys expire at their original times, so the overdue ones are counted and left out.

If the command is interrupted, run it again, and it continues. See docs/run/restore.md.`,
		Example: `  flotilla restore /mnt/backups
  flotilla restore /mnt/backups --at "2026-01-31 09:30 UTC"
  flotilla restore s3://backups/flotilla --identity backup.key --apply-settings
  flotilla restore /mnt/backups --from-keyspace shop --keyspace shop-yesterday
  flotilla restore /mnt/backups --prefix order/ --to-prefix yesterday/order/`,
		Args: cobra.ExactArgs(1),
	}
	f.Add(c)
	f.RemoveTimeLimit(c)
	j.addWithState(c)
	addIdentityFlag(c, &files)
	c.Flags().StringVar(&o.ID, "id", "", "restore this backup instead of the newest")
	c.Flags().Var(&at, "at", "restore the data of this moment: a time (2026-01-31T09:30:00Z), a time ago (5m) or a timestamp")
	c.Flags().BoolVar(&o.OldRawKeys, "old-raw-keys", false, "accept that the raw keys of a chain are those of its full backup")
	c.Flags().BoolVar(&o.AllowGaps, "allow-gaps", false, "restore the keys outside a gap, and name the missing ones")
	c.Flags().BoolVar(&o.AllowFuture, "allow-future", false, "accept a backup from the future; commit times then go back")
	c.Flags().BoolVar(&o.NoExpiry, "no-expiry", false, "restore keys that expire or have expired as permanent ones")
	c.Flags().BoolVar(&o.SkipVerify, "skip-verify", false, "start writing without verifying all files first")
	c.Flags().Var((*command.KeyspaceName)(&o.Keyspace), "keyspace", "restore into this keyspace; of a backup of all keyspaces, only the one with this name")
	c.Flags().Var((*command.KeyspaceName)(&o.FromKeyspace), "from-keyspace", "restore only this keyspace of the backup")
	c.Flags().BoolVar(&o.FromOutside, "from-outside", false, "restore only the keys that were outside all keyspaces")
	c.Flags().StringVar(&prefix, "prefix", "", "restore only the keys with this prefix (default the backup's own prefix)")
	c.Flags().StringVar(&toPrefix, "to-prefix", "", "replace that prefix with this one")
	c.Flags().BoolVar(&o.ApplySettings, "apply-settings", false, "also restore what flotilla config set has stored; needs an administrator")
	c.Flags().BoolVar(&o.WithoutPermissions, "without-permissions", false, "leave permissions off although the backup's cluster had them on")
	c.Flags().BoolVar(&yes, "yes", false, "agree to changes of the settings and users of a cluster that has other keys")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		noteIgnoredVariable(con, c)
		if o.Prefix, err = command.ParseBytes(prefix); err == nil && c.Flags().Changed("to-prefix") {
			o.ToPrefix, err = command.ParseBytes(toPrefix)
		}
		if err == nil {
			o.Identities, err = readKeys("--identity", files)
		}
		if err != nil {
			return err
		}
		command.Prefix(prefix).Note(con) // the restore fails if it selects no key
		command.Prefix(toPrefix).Note(con)
		timestamp, wall := at.Absolute(time.Now())
		if o.AtTimestamp, o.At = uint64(timestamp), wall; !wall.IsZero() {
			con.Notef("--at is %s", inBothZones(wall))
		}
		var r backup.Restored
		if err := f.WithTarget(func(ctx context.Context, t command.Target) error {
			return j.run(con, &f.Format, func(shared backup.Options) (err error) {
				o.Options = shared
				o.Confirm = func(changes []string) error {
					j.progress.EndStep(func() { printChanges(con, f.Name(), changes) })
					if yes {
						return nil
					}
					return awaitConsent(ctx, con, &f.Cluster)
				}
				r, err = backup.Restore(ctx, clusterAt(t), args[0], o)
				return err
			})
		}); err != nil {
			return err
		}
		if r.Keys+r.Expired == 0 && len(r.Missing) == 0 && len(o.Prefix) > 0 {
			return command.NotFound("keys with the prefix " + command.Printable(o.Prefix) + " in backup " + r.Backup.ID)
		}
		result := restoredJSON{
			jsonOf(r.Backup), r.Keys, r.Bytes, r.Expired, o.ApplySettings, r.Keyspaces,
			r.Time, r.Timestamp, r.Layers, jsonOfMissing(r.Missing), r.EtcdRevisions,
		}
		return con.PrintResult(&f.Format, result, func() { printRestored(con, result) })
	}
	return c
}

func printChanges(con *command.Console, cluster string, changes []string) {
	con.Notef("cluster %s has other keys, and this restore changes more than keys:", cluster)
	for _, change := range changes {
		fmt.Fprintf(con.Err, "  %s\n", change)
	}
}

// awaitConsent asks whether the changes that were shown may be made. A signal ends the wait.
func awaitConsent(ctx context.Context, con *command.Console, f *command.Cluster) error {
	_, err := command.Await(ctx, func() (struct{}, error) { return struct{}{}, f.RequireConsent(con, "Make these changes?") })
	return err
}

// inBothZones formats a time so that the user notices a wrong zone.
func inBothZones(t time.Time) string {
	if _, offset := t.Local().Zone(); offset == 0 {
		return command.WallTime(t)
	}
	return command.WallTime(t) + ", or " + t.UTC().Format(time.DateTime) + " UTC"
}

func printRestored(con *command.Console, r restoredJSON) {
	con.Printf("restored backup %s of %s: %s; the cluster matches it\n", r.Backup.ID, command.WallTime(r.Time), amount(r.Keys, r.Bytes))
	if len(r.Keyspaces) > 0 {
		con.Printf("restored %s\n", keyspaces(r.Keyspaces...))
	}
	for _, name := range slices.Sorted(maps.Keys(r.EtcdRevisions)) {
		con.Printf("the history of keyspace %s starts again at revision %d\n", name, r.EtcdRevisions[name])
	}
	for _, m := range r.Missing {
		con.Printf("missing: %s\n", m)
	}
	if r.Expired > 0 {
		con.Printf("left out because they have expired: %s\n", command.Count(int(r.Expired), "key"))
	}
	switch {
	case len(r.Backup.Settings) == 0:
		return
	case r.SettingsApplied:
		con.Printf("these settings were applied:\n")
	default:
		con.Printf("these settings were not applied; flotilla config set or --apply-settings does that:\n")
	}
	for _, key := range slices.Sorted(maps.Keys(r.Backup.Settings)) {
		con.Printf("  %s=%s\n", key, r.Backup.Settings[key])
	}
}
