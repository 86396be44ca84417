package backups

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/undo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const eventTimeout = 10 * time.Second

// undoCommand holds the flags and the result of undo.
type undoCommand struct {
	command.Flags
	job
	con     *command.Console
	options undo.Options

	prefix      string
	files       []string
	yes, dryRun bool
	show        uint

	result undoJSON
}

// Undo returns the command undo.
func Undo(con *command.Console) *cobra.Command {
	u := &undoCommand{con: con, job: job{parallel: backup.DefaultParallel}}
	c := &cobra.Command{
		Use:   "undo",
		Short: "Put a prefix or a keyspace back to an earlier moment",
		Long: `Give transactional keys the values and deadlines that they had at --at, and delete those that did
not exist then. With --missing, only restore deleted keys. The values come from the cluster's
history, or from a backup. Grants, quotas and ports stay as they are.

The command first shows what would change, and asks. In a script it needs --yes. It keeps every key
that a client writes or deletes after this preview, and lists those that it would have changed.

An undo is not one transaction, so clients can see a part of it. An etcd keyspace is
instead out of service meanwhile. It goes back whole, and its history starts again.

If the command is interrupted, run it again, and it continues with the same moment and preview.
See docs/run/restore.md.`,
		Example: `  flotilla undo --keyspace shop --prefix order/ --at 10m --missing
  flotilla undo --keyspace shop --at "2026-01-31 09:30 UTC" --dry-run
  flotilla undo --keyspace kube --at 2d --from-backup /mnt/backups`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := u.parse(c); err != nil {
				return err
			}

			err := u.AllowingEtcd().WithClients(u.Timeout, u.clientOptions(), u.connected)
			if errors.Is(err, client.ErrKeyspaceNotFound) {
				return command.Advise(err, "flotilla keyspace list; flotilla restore brings a deleted keyspace back")
			}
			return err
		},
	}

	u.Add(c)
	u.AddKeyspace(c)
	u.RemoveTimeLimit(c)
	u.rate.Add(c, "keys and values")
	addIdentityFlag(c, &u.files)

	flags, o := c.Flags(), &u.options
	flags.StringVar(&u.prefix, "prefix", "", "change only the keys with this prefix")
	flags.Var(&o.At, "at", "go back to this moment: a time (2026-01-31T09:30:00Z), a time ago (5m) or a timestamp")
	flags.StringVar(&o.URL, "from-backup", "", "read the keys from the backups at this `URL`; without --at, from their latest moment")
	flags.StringVar(&o.BackupID, "id", "", "read this backup instead of the newest")
	flags.BoolVar(&o.Missing, "missing", false, "restore missing keys, and neither overwrite nor delete any")
	flags.BoolVar(&o.NoExpiry, "no-expiry", false, "put keys that expire or have expired back as permanent ones")
	flags.BoolVar(&o.Txn, "txn", false, "accept that the raw keys of the keyspace stay as they are")
	flags.BoolVar(&u.dryRun, "dry-run", false, "show the preview, and change nothing")
	flags.Var(&o.PreviewedAt, "previewed-at", "keep all writes since this moment, which --dry-run prints (default now)")
	flags.UintVar(&u.show, "show", 20, "number of keys that the preview lists")
	flags.BoolVar(&u.yes, "yes", false, "skip the confirmation")
	flags.BoolVar(&o.Abandon, "abandon", false, "give up an unfinished undo; an etcd keyspace returns to its state before")
	flags.StringVar(&u.stateDir, "state-dir", "", bulk.StateDirHelp)
	return c
}

func (u *undoCommand) parse(c *cobra.Command) (err error) {
	o := &u.options
	if o.Prefix, err = command.ParseBytes(u.prefix); err != nil {
		return err
	}
	command.Prefix(u.prefix).Note(u.con) // the undo fails if it selects no key

	if o.Abandon { // the user may have added it to the interrupted command
		*o = undo.Options{Prefix: o.Prefix, Abandon: true}
	}
	if err := u.checkFlags(c); err != nil {
		return command.Usage(err)
	}

	o.Identities, err = readKeys("--identity", u.files)
	return err
}

func (u *undoCommand) checkFlags(c *cobra.Command) error {
	switch o := &u.options; {
	case c.Flags().Changed("prefix") && len(o.Prefix) == 0: // a script's variable may be unset
		return errors.New("--prefix is empty: leave it out to select the whole keyspace")
	case u.Keyspace == "" && len(o.Prefix) == 0:
		return errors.New("select the keys with --keyspace, --prefix or both")
	case o.Abandon:
	case o.URL == "" && (c.Flags().Changed("from-backup") || o.BackupID != "" || len(u.files) > 0):
		return errors.New("give the URL of the backups with --from-backup")
	case o.URL == "" && !o.At.Given():
		return errors.New("give the moment with --at, such as --at 10m")
	}
	return nil
}

// clientOptions makes stores reject the keys that they would otherwise hide, and lets an administrator
// into a keyspace that is disabled or full. A plain prefix must never reach the keyspaces of API V2.
func (u *undoCommand) clientOptions() client.Options {
	keys := keyspace.PrefixRange(u.options.Prefix)
	reserved := keys.Overlaps(keyspace.Txn.Reserved()) || keys.Overlaps(keyspace.Raw.Reserved())
	return client.Options{AllKeyspaces: u.Keyspace != "" || !reserved}
}

func (u *undoCommand) connected(ctx context.Context, s *scheduler.Client, kv *client.Client) error {
	return u.run(u.con, &u.Format, func(shared backup.Options) error {
		u.options.Options = shared
		j, err := undo.Open(ctx, bulk.Cluster{Scheduler: s, KV: kv}, u.options)
		if err != nil {
			return err
		}
		defer j.Close(ctx)

		if u.options.Abandon && !j.Suspended() {
			return u.abandon(ctx, j)
		}
		if err := u.previewAndApply(ctx, j); err != nil {
			return err
		}
		return u.con.PrintResult(&u.Format, u.result, func() { u.progress.EndStep(u.printOutcome) })
	})
}

func (u *undoCommand) previewAndApply(ctx context.Context, j *undo.Job) error {
	summary, err := j.Preview(ctx, u.addChange)
	if err != nil {
		return err
	}
	if summary == (undo.Summary{}) && !j.Etcd() {
		return command.NotFound("transactional keys of " + u.selection() + ", now or at " + command.WallTime(j.At.Time()))
	}
	u.progress.EndStep(func() { u.showPreview(j, summary) })

	if u.dryRun || summary.Total() == 0 && !j.Suspended() && !j.Unfinished() {
		return nil
	}
	if !u.yes {
		if err := awaitConsent(ctx, u.con, &u.Cluster); err != nil {
			return err
		}
	}

	u.recordEvent(j)
	done, err := j.Apply(ctx, u.addKept)
	u.result.Done = &done
	return err
}

// recordEvent tells the audit log of the undo, which must go on without that. Only administrators can
// add events, and the undo of another user is only writes that the user could make anyway.
func (u *undoCommand) recordEvent(j *undo.Job) {
	event := map[string]any{"keyspace": u.Keyspace, "prefix": len(u.options.Prefix) > 0, "at": j.At.Time()}

	brief := u.Cluster
	brief.Timeout = eventTimeout
	err := brief.WithAPI(func(ctx context.Context, api *admin.Client) error {
		_, err := api.Do(ctx, http.MethodPost, "/pd/api/v1/flotilla/events/undo", event, nil)
		return err
	})
	if err != nil && command.ExitCode(err) != command.ExitDenied {
		u.progress.Notef("the audit log may lack this undo: %v", err)
	}
}

func (u *undoCommand) abandon(ctx context.Context, j *undo.Job) error {
	if !j.Unfinished() {
		return command.NotFound("an unfinished undo of " + u.selection() + " in the state directory")
	}

	text := dryRunText
	if !u.dryRun {
		if err := j.Forget(ctx); err != nil {
			return err
		}
		text = "abandoned the undo; the keys that it has written stay"
	}
	return u.con.PrintResult(&u.Format, map[string]bool{"abandoned": !u.dryRun}, func() { u.con.Printf("%s\n", text) })
}
