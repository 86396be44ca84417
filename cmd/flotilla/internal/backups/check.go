package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// reportTimeout outlasts a restart of the cluster, because the next result comes a day later.
const reportTimeout = 5 * time.Minute

// checkJSON is the output of check.
type checkJSON struct {
	Removed  []entryJSON    `json:"removed"`
	Verified []verifiedJSON `json:"verified"`
	Fault    string         `json:"fault,omitempty"`
	Reported bool           `json:"reported"`
}

// checking is one run of check.
type checking struct {
	command.Flags
	verification
	con *command.Console

	prunes bool
	keep   int
}

func check(con *command.Console) *cobra.Command {
	k := &checking{con: con}
	var forget bool
	c := &cobra.Command{
		Use:   "check URL",
		Short: "Prune and verify backups, and tell the cluster",
		Long: `Prune the backups at URL if --keep is given, verify them, and report the result to the cluster.
flotilla status shows a failure until the next check of that URL passes. It also warns if no further
check follows within two days, so use flotilla backup verify for a single look.

The service flotilla-backup-check runs this command every night. It needs the permission backup.
--timeout limits only the report. See docs/run/backup.md#list-verify-and-prune.`,
		Example: `  flotilla backup check /mnt/backups --keep 3
  flotilla backup check /mnt/former-backups --forget`,
		Args: cobra.ExactArgs(1),
	}
	k.Add(c)
	k.SetDefaultTimeout(c, reportTimeout)
	k.addFlags(c)
	c.Flags().IntVar(&k.keep, "keep", 0, "first remove all but this many backups, as flotilla backup prune does")
	c.Flags().BoolVar(&forget, "forget", false, "check nothing, and delete the last result for URL from the cluster")

	c.RunE = func(c *cobra.Command, args []string) error {
		k.prunes = c.Flags().Changed("keep")
		if forget && k.prunes {
			return command.Usage(errors.New("--forget removes no backups, so omit --keep"))
		}
		return command.Interruptible(func(ctx context.Context) error {
			if forget {
				return k.forget(ctx, args[0])
			}
			return k.check(ctx, args[0])
		})
	}
	return c
}

func (k *checking) check(ctx context.Context, url string) error {
	if k.awaitsPromotion(ctx, url) {
		return k.con.PrintResult(&k.Format, checkJSON{Removed: entriesJSON(nil), Verified: []verifiedJSON{}}, func() {
			k.con.Printf("nothing to check: the cluster is a standby, and its backups begin after its promotion\n")
		})
	}

	// Pruning comes first, so that a damaged old backup does not fail the check on the night that it
	// goes. It removes a backup only after it has verified those that stay.
	var removed []backup.Entry
	var pruneErr error
	if k.prunes {
		removed, pruneErr = backup.Prune(ctx, url, backup.PruneOptions{Keep: k.keep})
	}
	verified, verifyErr := k.verify(ctx, k.con, &k.Format, url)
	if err := ctx.Err(); err != nil { // an interrupted check has no result
		return err
	}

	result := checkJSON{Removed: entriesJSON(removed), Verified: verified, Fault: faultOf(verified, verifyErr, pruneErr)}
	location, _ := backup.Location(ctx, url) // the verification has failed for the same reason
	reportErr := k.report(ctx, extpb.BackupCheck{Location: location, Fault: result.Fault})
	result.Reported = reportErr == nil
	if reportErr != nil {
		k.con.Notef("flotilla status does not show this result: %v", reportErr)
	}
	if errors.Is(reportErr, errors.ErrUnsupported) { // an upgrade is in progress
		reportErr = nil
	}

	if pruneErr != nil && verifyErr != nil && len(verified) > 0 {
		k.con.Notef("pruning has failed too: %v", pruneErr)
	}
	printErr := k.con.PrintResult(&k.Format, result, func() {
		if len(removed) > 0 {
			printRemoved(k.con, removed, false)
		}
		printVerified(k.con, verified)
	})
	return cmp.Or(verifyErr, pruneErr, reportErr, printErr)
}

// awaitsPromotion reports whether the URL has no backup because the cluster is a standby. After any
// error the check runs as usual.
func (k *checking) awaitsPromotion(ctx context.Context, url string) (awaits bool) {
	entries, err := backup.List(ctx, url)
	if err != nil || slices.ContainsFunc(entries, func(e backup.Entry) bool { return e.State != backup.Incomplete }) {
		return false
	}

	err = k.WithAPI(func(ctx context.Context, api *admin.Client) error {
		s, _, err := api.Standby(ctx)
		awaits = err == nil && (s.Role == admin.RoleStandby || s.Role == admin.RolePromoting)
		return err
	})
	return err == nil && awaits
}

// faultOf describes a failure for the cluster. All its users can read that, so it quotes no error,
// which may name an account or a key.
func faultOf(verified []verifiedJSON, verifyErr, pruneErr error) string {
	var faulty []string
	for _, v := range verified {
		if len(v.Faults) > 0 {
			faulty = append(faulty, v.ID)
		}
	}

	switch err := cmp.Or(verifyErr, pruneErr); {
	case err == nil:
		return ""
	case len(faulty) == 1:
		return "backup " + faulty[0] + " is damaged or unreadable"
	case len(faulty) > 1:
		return fmt.Sprintf("%d backups are damaged or unreadable, of which the newest is %s", len(faulty), faulty[len(faulty)-1])
	case command.ExitCode(err) == command.ExitUsage:
		return "its URL or one of its flags is invalid"
	case verifyErr != nil:
		return "the backups are missing or cannot be read"
	}
	return "old backups could not be pruned"
}

func (k *checking) forget(ctx context.Context, url string) error {
	location, err := backup.Location(ctx, url)
	if err != nil {
		return err
	}
	if err := k.report(ctx, extpb.BackupCheck{Location: location, Forget: true}); err != nil {
		return err
	}
	return k.con.PrintResult(&k.Format, map[string]string{"forgotten": location}, func() {
		k.con.Printf("the cluster now has no result for %s\n", command.AsTyped(location))
	})
}

// report waits for a cluster that cannot be reached.
func (k *checking) report(ctx context.Context, result extpb.BackupCheck) error {
	host, _ := os.Hostname()
	result.Host = cmp.Or(host, "an unknown host")

	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	for first := true; ; first = false {
		err := k.WithScheduler(func(_ context.Context, s *scheduler.Client) error { return s.ReportBackupCheck(ctx, result) })
		if code := command.ExitCode(err); code != command.ExitUnreachable && code != command.ExitTimeout {
			return err
		}

		if first {
			k.con.Notef("waiting up to %v for the cluster: %v", k.Timeout, err)
		}
		if env.Real().Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}
