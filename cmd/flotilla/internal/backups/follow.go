package backups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/caller"
)

const minInterval = 100 * time.Millisecond

func follow(con *command.Console) *cobra.Command {
	var s source
	var interval time.Duration
	c := &cobra.Command{
		Use:   "follow URL",
		Short: "Back up a running cluster continuously",
		Long: `Add a layer with the latest changes to the chain at URL every ten seconds, until the command is
stopped. flotilla restore --at can then restore any moment of the chain. Only transactional keys
have such a history.

The command prints a line for each layer, and outlasts outages of the cluster and of the URL. It
leaves a hold, which keeps old versions on the stores for at most --chain-hold, so that the next run
continues without a gap. Without that hold it begins with a full backup. flotilla backup release
ends the hold. --rate-limit applies only to full backups. See
docs/run/backup.md#back-up-continuously.`,
		Example: `  flotilla backup follow /mnt/backups
  flotilla backup follow s3://backups/flotilla --recipients-file backup.pub --full-every 1d`,
		Args: cobra.ExactArgs(1),
	}
	s.addFlags(c)
	c.Flags().DurationVar(&interval, "interval", backup.DefaultInterval, "time between two layers")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := s.parse(con, c); err != nil {
			return err
		}
		if most := s.options.HoldChainFor / 2; interval < minInterval || interval > most {
			return command.Usage(fmt.Errorf("--interval %v is not between %v and %v, which is half of --chain-hold", interval, minInterval, most))
		}
		return followUntilStopped(con, &s, args[0], interval)
	}
	return c
}

func followUntilStopped(con *command.Console, s *source, url string, interval time.Duration) error {
	var last backup.Added
	report := func(a backup.Added) {
		s.progress.EndStep(func() {
			_ = printAdded(con, &s.Format, a) // a full log is no reason to end the backup
			if last.Hold == "" || a.Layer == 0 {
				noteHold(con, a)
			}
			last = a
		})
	}

	var ended, revoked error
	err := s.copy(con, func(ctx context.Context, cluster backup.Cluster, o backup.ChainOptions) error {
		// After most remarks the job waits, as in a standby, and a full backup that it has given up must not seem stalled.
		o.Notify = func(text string) { s.progress.EndStep(func() { con.Notef("%s", text) }) }
		ended = backup.Follow(ctx, cluster, url, backup.FollowOptions{ChainOptions: o, Interval: interval, Added: report})
		revoked = caller.OwnRevocation(ended, cluster.TLS)
		return ended
	})
	if revoked != nil {
		return revoked
	}

	// The unit stays down after ExitDenied, but any other denial can end without a change here.
	if command.ExitCode(err) == command.ExitDenied && os.Getenv("NOTIFY_SOCKET") != "" {
		return command.Temporary(err)
	}
	if last.Hold == "" || !errors.As(err, new(*command.Signaled)) {
		return err
	}
	if !errors.Is(ended, context.Canceled) { // the signal must not hide that the last layer has failed
		return ended
	}

	con.Notef("stopped; backup %s reaches %s", last.Backup.ID, command.WallTime(last.Time))
	noteHold(con, last)
	return nil
}
