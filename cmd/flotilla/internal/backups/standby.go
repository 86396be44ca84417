package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Standby returns the command standby.
func Standby(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "standby",
		Short: "Keep a second cluster ready, and switch to it",
		Long: `A standby follows the continuous backup of another cluster, which is its source. The two clusters
never connect. A standby serves no application until it is promoted.

All of these commands need an administrator. flotilla status shows the role of a cluster, and the
lag of a standby. See docs/run/standby.md.`,
		Example: `  flotilla standby follow s3://backups/east --client-dir west/admin
  flotilla standby demote --client-dir east/admin
  flotilla standby promote --planned --client-dir west/admin`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(standbyFollow(con), promote(con), demote(con), resume(con), reload(con))
	return c
}

func standbyFollow(con *command.Console) *cobra.Command {
	var (
		f     command.Flags
		j     job
		o     backup.StandbyOptions
		files []string
	)
	c := &cobra.Command{
		Use:   "follow URL",
		Short: "Make a new cluster follow the backups of another",
		Long: `Load the newest chain at URL into a new cluster, and apply each further layer, until the command is
stopped or the cluster is promoted. The standby gets all transactional keys, the keyspaces and the
grants. It gets no raw keys, settings, certificates or tokens.

The command prints a line for each moment that the standby has reached. It outlasts outages of the
cluster and of the URL, and continues on any machine. A second one waits, and takes over five
seconds after the first has stopped. After a gap in the backups it changes nothing: see flotilla
standby reload.`,
		Example: `  flotilla standby follow /mnt/backups
  flotilla standby follow s3://backups/east --identity backup.key`,
		Args: cobra.ExactArgs(1),
	}
	f.Add(c)
	f.RemoveTimeLimit(c)
	addStandbyFlags(c, &j, &files)
	c.Flags().BoolVar(&o.Wait, "wait", false, "keep running while the cluster is no standby, or the URL has no backup with keys or keyspaces")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if o.Identities, err = readKeys("--identity", files); err != nil {
			return err
		}
		if err := backup.CheckURL(args[0]); err != nil {
			return err
		}

		o.Reached = func(r backup.Reached) {
			j.progress.EndStep(func() {
				_ = con.PrintResult(&f.Format, r, func() { printReached(con, r) }) // a full log is no reason to stop
			})
		}
		err = f.WithTarget(func(ctx context.Context, t command.Target) error {
			return j.run(con, &f.Format, func(shared backup.Options) error {
				o.Options = shared
				return backup.FollowAsStandby(ctx, clusterAt(t), args[0], o)
			})
		})
		switch {
		case err == nil:
			con.Notef("the cluster was promoted, and has nothing to follow")
		case errors.As(err, new(*command.Signaled)):
			con.Notef("stopped; the same command continues")
			return nil
		}
		return err
	}
	return c
}

// addStandbyFlags adds the flags of a command that applies layers.
func addStandbyFlags(c *cobra.Command, j *job, identityFiles *[]string) {
	j.add(c, "keys and values")
	c.Flags().StringVar(&j.stateDir, "state-dir", "", "directory for temporary files (default $XDG_STATE_HOME/flotilla or ~/.local/state/flotilla)")
	addIdentityFlag(c, identityFiles)
}

func printReached(con *command.Console, r backup.Reached) {
	var final string
	if r.SourceDemoted {
		final = "; the source is demoted, and its writes have ended"
	}
	con.Printf("reached %s with layer %d of backup %s%s\n", command.WallTime(r.Time), r.Layer, r.Backup, final)
}

// roleChange returns a command that warns, asks, and then changes the role of a cluster.
func roleChange(con *command.Console, c *cobra.Command, warning, question string, do func(context.Context, backup.Cluster) (string, error)) *cobra.Command {
	var f command.Flags
	var yes bool
	f.Add(c)
	f.RemoveTimeLimit(c)
	c.Args = cobra.NoArgs
	c.RunE = func(*cobra.Command, []string) error {
		if !yes {
			con.Notef("in cluster %s, %s", f.Name(), warning)
			if err := f.RequireConsent(con, question); err != nil {
				return err
			}
		}

		var done string
		if err := f.WithTarget(func(ctx context.Context, t command.Target) (err error) {
			done, err = do(ctx, clusterAt(t))
			return err
		}); err != nil {
			return err
		}
		return con.PrintResult(&f.Format, map[string]string{"result": done}, func() { con.Printf("%s\n", done) })
	}
	return command.AddYes(c, &yes)
}

func demote(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "demote",
		Short: "Stop a cluster from serving applications",
		Long: `Make all stores and gateways reject the applications, and wait for the open transactions. The
cluster keeps its keys, and none of them expires. It stays demoted after a restart.

Its backup job continues, and tells a standby that it has the last write. The standby does not
become demoted, and gets the grants as they are. flotilla standby resume undoes a demotion.`,
	}
	const warning = "no application can read or write afterwards"
	return roleChange(con, c, warning, "Demote the cluster?", func(ctx context.Context, cluster backup.Cluster) (string, error) {
		final, err := backup.Demote(ctx, cluster, backup.Options{Notify: func(text string) { con.Notef("%s", text) }})
		return fmt.Sprintf("the cluster is demoted, and has no write after %s", command.WallTime(final.Truncate(time.Millisecond))), err
	})
}

func resume(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume",
		Short: "Let a demoted cluster serve again",
		Long: `Undo flotilla standby demote, to call off a switch. The cluster serves the keys that it had.
If its standby was promoted, use flotilla standby reload instead.`,
	}
	const warning = "applications can write again; if a standby was promoted meanwhile, the two clusters will differ, and nothing can merge them"
	return roleChange(con, c, warning, "Serve applications again?", func(ctx context.Context, cluster backup.Cluster) (string, error) {
		return "the cluster serves applications", backup.Resume(ctx, cluster)
	})
}

func reload(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "reload",
		Short: "Replace the keys of a standby or a demoted cluster",
		Long: `Permit flotilla standby follow to compare the cluster with the newest chain at its URL, and to write
the differences. That makes a demoted cluster a standby, and lets a standby continue after a gap.

Transactional keys and keyspaces that the backup lacks are deleted. The follower first verifies the
files, and waits for a chain that is newer than the cluster's keys. The cluster cannot be promoted
from the first write until the load has ended.`,
	}
	const warning = "the follower deletes all transactional keys and keyspaces that its backup lacks, and no promotion is possible until it has finished"
	return roleChange(con, c, warning, "Replace the cluster's keys?", func(ctx context.Context, cluster backup.Cluster) (string, error) {
		return "the follower may replace the keys now; flotilla status shows its progress", backup.ReloadStandby(ctx, cluster)
	})
}
