package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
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

// roleChanged is the result of a command that changes the role.
type roleChanged struct {
	Text     string `json:"result"`
	Demotion uint64 `json:"demotion,omitempty,string"`
}

type roleAction func(context.Context, backup.Cluster, *command.Flags) (roleChanged, error)

// roleChange returns a command that warns, asks, and then changes the role of a cluster.
func roleChange(con *command.Console, c *cobra.Command, warning, question string, do roleAction) *cobra.Command {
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

		var done roleChanged
		if err := f.WithTarget(func(ctx context.Context, t command.Target) (err error) {
			done, err = do(ctx, clusterAt(t), &f)
			return err
		}); err != nil {
			return err
		}
		return con.PrintResult(&f.Format, done, func() { con.Printf("%s\n", done.Text) })
	}
	return command.AddYes(c, &yes)
}

func demote(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "demote",
		Short: "Stop a cluster from serving applications",
		Long: `Make all stores and gateways reject the applications, and wait for the open transactions. The
cluster keeps its keys, and none of them expires. It stays demoted after a restart.

Its backup job continues, and tells a standby that it has the last write. So the command first waits
for that job's next layer, and changes nothing if none comes, or if a store is down. The standby
does not become demoted, and gets the grants as they are. flotilla standby resume undoes a demotion.`,
	}
	force := c.Flags().Bool("force", false, "demote the cluster although no standby could take over with --planned")
	const warning = "no application can read or write afterwards"
	return roleChange(con, c, warning, "Demote the cluster?", func(ctx context.Context, cluster backup.Cluster, f *command.Flags) (done roleChanged, _ error) {
		o := backup.Options{Notify: func(text string) { con.Notef("%s", text) }}
		if !*force {
			if err := backup.CheckSwitch(ctx, cluster, o); err != nil {
				return done, err
			}
		}

		final, err := backup.Demote(ctx, cluster, o)
		if err == nil {
			err = f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
				catalog, err := s.Catalog(ctx)
				if err == nil {
					done.Demotion = catalog.Standby.Final
				}
				return err
			})
		}
		if err == nil && !*force {
			con.Notef("at the standby, continue with: flotilla standby promote --demotion %d", done.Demotion)
		}
		done.Text = fmt.Sprintf("the cluster is demoted, and has no write after %s (timestamp %d)",
			command.WallTime(final.Truncate(time.Millisecond)), done.Demotion)
		return done, err
	})
}

func resume(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume",
		Short: "Let a demoted cluster serve again",
		Long: `Undo flotilla standby demote, to call off a switch. The cluster serves the keys that it had.

If its standby was promoted, use flotilla standby reload instead. The command fails if the cluster's
follower has read of such a promotion. With --force, the cluster takes the other site's place again,
which then demotes itself. The writes that the other site has taken are left behind there.`,
	}
	force := c.Flags().Bool("force", false, "serve although the other site was promoted")
	const warning = "applications can write again; if a standby was promoted meanwhile, the two clusters will differ, and nothing can merge them"
	return roleChange(con, c, warning, "Serve applications again?", func(ctx context.Context, cluster backup.Cluster, _ *command.Flags) (roleChanged, error) {
		resume := backup.Resume
		if *force {
			resume = backup.ForceResume
		}
		return roleChanged{Text: "the cluster serves applications"}, resume(ctx, cluster)
	})
}

func reload(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "reload",
		Short: "Replace the keys of a standby or a demoted cluster",
		Long: `Permit flotilla standby follow to compare the cluster with the newest chain at its URL, and to write
the differences. That makes a demoted cluster a standby, lets a standby continue after a gap, and
calls off a promotion that has not finished.

Transactional keys and keyspaces that the backup lacks are deleted. The follower first verifies the
files, and waits for a chain that is newer than the cluster's keys. The cluster cannot be promoted
from the first write until the load has ended.`,
	}
	const warning = "the follower deletes all transactional keys and keyspaces that its backup lacks, and no promotion is possible until it has finished"
	return roleChange(con, c, warning, "Replace the cluster's keys?", func(ctx context.Context, cluster backup.Cluster, _ *command.Flags) (roleChanged, error) {
		return roleChanged{Text: "the follower may replace the keys now; flotilla status shows its progress"}, backup.ReloadStandby(ctx, cluster)
	})
}
