package admin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// stopCheckTimeout limits one check, and stopWaitTimeout is the default time-out with --wait.
	stopCheckTimeout = time.Minute
	stopWaitTimeout  = 10 * time.Minute

	stopCheckPause = 500 * time.Millisecond
)

const canStopHelp = `

The exit code is 0 if it can stop, and 4 if not, also when --wait runs out of time. Unless you set
--timeout, the limit is one minute, or ten with --wait. The check reserves nothing, so check and
stop one at a time. See docs/run/hosts.md.`

// stopCheck checks once whether a process can stop. api is a client of the leading scheduler.
type stopCheck func(ctx context.Context, api *admin.Client, process string) (canstop.Verdict, error)

// canStopCommand completes the command can-stop for a kind of process.
func canStopCommand(con *command.Console, f *clusterFlags, kind string, check stopCheck, c *cobra.Command) *cobra.Command {
	wait := c.Flags().Bool("wait", false, "repeat the check until it succeeds")
	c.Long += canStopHelp
	c.RunE = func(_ *cobra.Command, args []string) error {
		subject, limit := kind+" "+args[0], stopCheckTimeout
		if *wait {
			limit = stopWaitTimeout
		}
		f.WaitLong(c, limit)

		// Each attempt connects anew, because the schedulers may be restarting when the first begins.
		once := func(limit time.Duration) (canstop.Verdict, error) {
			f.Timeout = min(limit, stopCheckTimeout)
			return f.checkOnce(check, args[0])
		}

		return command.Interruptible(func(ctx context.Context) error {
			deadline := time.Now().Add(f.Timeout)
			v, err := once(f.Timeout)
			for said := ""; *wait && mayChange(v, err) && time.Until(deadline) > 2*stopCheckPause; {
				if why := cmp.Or(v.Reason, fmt.Sprint(err)); why != said {
					said = why
					con.Notef("waiting until %s can stop: %s", subject, why)
				}
				if err := env.Real().Sleep(ctx, stopCheckPause); err != nil {
					return err
				}

				next, failure := once(max(time.Until(deadline), time.Millisecond))
				if failure != nil && time.Until(deadline) < stopCheckPause {
					break // the attempt was cut short, so the previous result says more
				}
				v, err = next, failure
			}
			if err != nil {
				return err
			}
			return printVerdict(con, &f.Format, subject, v)
		})
	}
	return c
}

// MemberCanStop is one check of flotilla member can-stop.
func MemberCanStop(flags command.Flags, name string) (canstop.Verdict, error) {
	f := &clusterFlags{flags}
	return f.checkOnce(f.checkMember, name)
}

// StoreCanStop is one check of flotilla store can-stop.
func StoreCanStop(flags command.Flags, address string) (canstop.Verdict, error) {
	f := &clusterFlags{flags}
	return f.checkOnce(checkStore, address)
}

func (f *clusterFlags) checkOnce(check stopCheck, process string) (v canstop.Verdict, err error) {
	err = f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		return f.AtLeader(ctx, s, func(api *admin.Client) (err error) {
			v, err = check(ctx, api, process)
			return err
		})
	})
	return v, err
}

// mayChange reports whether a check has failed for a reason that can pass.
func mayChange(v canstop.Verdict, err error) bool {
	if err == nil {
		return !v.CanStop && !v.Permanent
	}
	return isPassing(err)
}

// isPassing reports whether a request may succeed later, as after an election.
func isPassing(err error) bool {
	switch command.ExitCode(err) {
	case command.ExitTimeout:
		return true
	case command.ExitDenied:
		return false
	}
	return command.SchedulerUnavailable(err)
}

func printVerdict(con *command.Console, format *command.Format, subject string, v canstop.Verdict) error {
	if v.Warning != "" {
		con.Notef("warning: %s", v.Warning)
	}

	err := con.PrintResult(format, v, func() {
		if v.CanStop {
			con.Printf("%s can stop\n", subject)
		}
	})
	if err != nil || v.CanStop {
		return err
	}
	return command.Advise(command.NotMet(subject+" cannot stop: "+v.Reason), cmp.Or(v.Advice, "flotilla status"))
}
