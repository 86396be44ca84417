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

// promotion is a run of flotilla standby promote.
type promotion struct {
	command.Flags
	job
	con     *command.Console
	options backup.PromoteOptions
	files   []string
	yes     bool

	warned []string // the warnings that were shown before the question
}

func promote(con *command.Console) *cobra.Command {
	p := &promotion{con: con}
	c := &cobra.Command{
		Use:   "promote [URL]",
		Short: "Let a standby serve applications",
		Long: `Show the moment of the source that the standby has reached, ask, and open the cluster to its
applications. It then has exactly the source's transactional keys of the moment that the command
prints. The promotion takes a number, by which the clients of a pair know which site serves. A
source that still serves demotes itself when its follower reads of the promotion. With --rehearsal
the promotion takes no number, and the source stays in service.

With the URL, the command first applies the layers that the standby lacks. Without it, the command
gives the follower ten seconds for that, and warns if the backups may have later changes.

If the source has permissions on, the command turns them on here, and fails if it cannot.

Keys keep their deadlines, and etcd's leases get their full time again. New fencing tokens and
revisions exceed those that the source gave out before the promotion began, if its clock is at most
--clock-difference ahead. If the command is interrupted, run it again, and it continues. With
--planned, every run checks anew that the source is demoted, and that its last write is here.`,
		Example: `  flotilla standby promote
  flotilla standby promote --planned
  flotilla standby promote s3://backups/east --identity backup.key`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return p.run(args) },
	}
	p.Add(c)
	p.RemoveTimeLimit(c)
	addStandbyFlags(c, &p.job, &p.files)
	c.Flags().BoolVar(&p.options.Planned, "planned", false, "wait for a new layer in which the source is demoted, and fail instead of losing a write")
	c.Flags().Uint64Var(&p.options.Demotion, "demotion", 0,
		"like --planned, for the `timestamp` that flotilla standby demote has printed; with --allow-future, it needs no right clocks")
	c.Flags().BoolVar(&p.options.Rehearsal, "rehearsal", false, "promote for a test, which attracts no client or probe, and leaves the source in service")
	c.Flags().BoolVar(&p.options.AllowFuture, "allow-future", false, "serve at once although the clocks are wrong; fencing tokens may be lower than the source's")
	c.Flags().DurationVar(&p.options.ClockDifference, "clock-difference", backup.DefaultClockDifference,
		"how far the source's clock may be ahead; the command waits three seconds longer")
	c.Flags().BoolVar(&p.options.WithoutPermissions, "without-permissions", false, "leave permissions off although the source has them on")
	c.Flags().BoolVar(&p.yes, "yes", false, "do not ask")
	return c
}

func (p *promotion) run(args []string) (err error) {
	var url string
	if len(args) > 0 {
		url = args[0]
		if err := backup.CheckURL(url); err != nil {
			return err
		}
	}
	if d := p.options.ClockDifference; d <= 0 || d > time.Hour {
		return command.Usage(fmt.Errorf("--clock-difference %v is not above 0 and at most 1h", d))
	}
	if p.options.Identities, err = readKeys("--identity", p.files); err != nil {
		return err
	}

	var result backup.Promotion
	if err := p.WithTarget(func(ctx context.Context, t command.Target) error {
		return p.job.run(p.con, &p.Format, func(shared backup.Options) (err error) {
			p.options.Options = shared
			p.options.Confirm = func(preview backup.Promotion) error { return p.confirm(ctx, preview) }
			result, err = backup.Promote(ctx, clusterAt(t), url, p.options)
			return err
		})
	}); err != nil {
		return err
	}

	p.warn(result.Warnings)
	return p.con.PrintResult(&p.Format, result, func() { p.print(result) })
}

func (p *promotion) confirm(ctx context.Context, preview backup.Promotion) error {
	p.progress.EndStep(func() {
		age := max(time.Since(preview.Time), 0).Round(time.Second)
		p.con.Notef("cluster %s will serve the source's keys of %s, which is %v ago", p.Name(), command.WallTime(preview.Time), age)
		switch {
		case p.options.Rehearsal:
			p.con.Notef("this is a rehearsal: the source keeps serving, and has no standby until you demote and reload this cluster")
		case preview.Lossless:
			p.con.Notef("the source is demoted and has no later write, so no transaction is lost")
		case preview.SourceDemoted:
			p.con.Notef("warning: the source was demoted at that moment; if it has served since, those writes are lost, and it must not go on serving")
		default:
			p.con.Notef("warning: later writes of the source are lost, and the source must not go on serving: " +
				"it stops only if it can read this site's backups, and the keys of two clusters cannot be merged")
		}
		p.warn(preview.Warnings)
	})
	if p.yes {
		return nil
	}

	_, err := command.Await(ctx, func() (struct{}, error) { return struct{}{}, p.RequireConsent(p.con, "Promote the standby?") })
	return err
}

// warn shows each warning once.
func (p *promotion) warn(warnings []string) {
	for _, text := range warnings {
		if !slices.Contains(p.warned, text) {
			p.con.Notef("warning: %s", text)
			p.warned = append(p.warned, text)
		}
	}
}

func (p *promotion) print(r backup.Promotion) {
	done := "promoted"
	if r.Earlier {
		done = "the cluster was already promoted"
	}
	if p.options.Rehearsal {
		done += " for a rehearsal"
	}
	p.con.Printf("%s with the source's keys of %s (timestamp %d)\n", done, command.WallTime(r.Time), r.Timestamp)
	for _, name := range slices.Sorted(maps.Keys(r.EtcdRevisions)) {
		p.con.Printf("the history of keyspace %s starts again at revision %d\n", name, r.EtcdRevisions[name])
	}
}
