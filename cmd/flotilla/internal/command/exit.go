package command

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/datadir"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
)

// Exit codes. Scripts depend on them.
const (
	ExitOK           = 0
	ExitFailed       = 1
	ExitUsage        = 2
	ExitNotFound     = 3
	ExitPrecondition = 4
	ExitUnreachable  = 5
	ExitTimeout      = 6
	ExitUnknown      = 7
	ExitDenied       = 8
)

// usageError is an invalid command line.
type usageError struct{ cause error }

func (e *usageError) Error() string { return e.cause.Error() }
func (e *usageError) Unwrap() error { return e.cause }

// BadConfig is a configuration with which a role cannot start.
type badConfig struct{ cause error }

func (e *badConfig) Error() string { return e.cause.Error() }
func (e *badConfig) Unwrap() error { return e.cause }

// unknownKey reports whether one of the errors is an unknown key.
func (e *badConfig) unknownKey() bool {
	var all config.Errors
	errors.As(e.cause, &all)
	return slices.ContainsFunc(all, func(err error) bool {
		var one *config.Error
		return errors.As(err, &one) && one.Unknown
	})
}

// badCertificate means that a command cannot use the given certificates.
type badCertificate struct{ cause error }

func (e *badCertificate) Error() string { return e.cause.Error() }
func (e *badCertificate) Unwrap() error { return e.cause }

// NotFound means that the requested object does not exist.
type notFound struct{ what string }

func (e *notFound) Error() string { return e.what + ": not found" }

// NotMet means that a precondition of the command does not hold.
type notMet struct{ what string }

func (e *notMet) Error() string { return e.what }

// OutOfTime means that the time limit has ended the command and its operation.
type outOfTime struct{ what string }

func (e *outOfTime) Error() string { return e.what }

// advised replaces the advice for an error. The exit code stays the same.
type advised struct {
	cause error
	try   string
}

func (e *advised) Error() string { return e.cause.Error() }
func (e *advised) Unwrap() error { return e.cause }

// Signaled means that a signal ended the command.
type Signaled struct {
	Name string
	Code int
}

func (e *Signaled) Error() string { return "ended by " + e.Name }

// stillRunning means that the command stopped waiting for an operation that is still running.
type stillRunning struct {
	line  string    // the operation's progress
	look  string    // the commands that show or cancel it
	ended *Signaled // nil after a time-out
}

// StoppedWaiting converts err to a *stillRunning if a signal or a time-out caused it.
func StoppedWaiting(ctx context.Context, err error, line, look string) error {
	left := &stillRunning{line: line, look: look}
	if err == nil {
		return nil
	}
	if errors.As(context.Cause(ctx), &left.ended) || errors.Is(err, context.DeadlineExceeded) {
		return left
	}
	return err
}

func (e *stillRunning) Error() string {
	if e.ended != nil {
		return e.ended.Error() + "; " + e.line + "; the operation continues"
	}
	return e.line + "; the operation continues"
}

func (e *stillRunning) verdict() verdict {
	if e.ended != nil {
		return verdict{e.ended.Code, e.look}
	}
	return verdict{ExitTimeout, "a longer --timeout, or " + e.look}
}

// verdict is the exit code for an error, and advice for the user.
type verdict struct {
	code int
	try  string
}

// ExitCode returns the exit code of a command that ended with err.
func ExitCode(err error) int { return judge(err).code }

// Describe returns an error's message followed by advice. It is one line, except that a bad
// configuration gets one line for each error.
func Describe(err error, command string) string {
	try, between := judge(err).try, " "
	var (
		bad    *badConfig
		better *advised
	)
	switch {
	case diskWasFull(err):
		try = "flotilla status to see the full stores; then free space on their disks, delete data, or add a store"
	case leaderless(err) && !errors.As(err, new(*client.OutcomeUnknown)):
		try = "start the scheduler's members that are down: one answers, but a leader needs a majority of them"
	case errors.As(err, &better):
		try = better.try
	case WrongKind(err):
		try = otherKind(err, command)
	case errors.As(err, &bad):
		between = "\nflotilla: "
		if bad.unknownKey() {
			try = command + " --print-config shows every key" // without the file, which would be rejected again
		}
	case errors.As(err, new(*usageError)) && strings.Contains(command, " "):
		try = command + " --help"
	}
	text := strings.ReplaceAll(err.Error(), "\n", between)
	if try != "" {
		text += ". Try: " + try
	}
	return text
}

// leaderless reports whether a member of the scheduler has answered, but no leader has. The member
// has just started, knows no leader, or still names a lost one. kv/client keeps only the text of
// the last error.
func leaderless(err error) bool {
	return slices.ContainsFunc([]string{
		"desc = server not started", "desc = no leader", "desc = not leader", "unavailable: no leader", // gRPC
		"knows no leader: a majority", // HTTP
	}, func(answer string) bool { return strings.Contains(err.Error(), answer) })
}

// diskWasFull reports whether a write was given up because a store's disk is almost full. The
// client keeps only the text of the last error.
func diskWasFull(err error) bool {
	return GaveUp(err) && !errors.As(err, new(*client.OutcomeUnknown)) && strings.Contains(err.Error(), "disk is almost full")
}

func judge(err error) verdict {
	if err == nil {
		return verdict{code: ExitOK}
	}
	for _, judge := range []func(error) verdict{judgeOwn, judgeClient, judgeStore, judgeDataDir} {
		if v := judge(err); v.code != ExitOK {
			return v
		}
	}
	return verdict{code: ExitFailed}
}

func judgeOwn(err error) verdict {
	var (
		usage   *usageError
		bad     *badConfig
		missing *notFound
		unmet   *notMet
		signal  *Signaled
		files   *badCertificate
		layer   *config.Error
		refused *admin.Error
		port    *embedded.PortInUse
		dir     *embedded.BadDir
		left    *stillRunning
	)
	switch {
	case errors.As(err, &usage):
		return verdict{ExitUsage, "flotilla help"}
	case errors.As(err, &bad):
		return verdict{code: ExitUsage}
	case errors.As(err, &files):
		return verdict{code: ExitUsage}
	case errors.As(err, &missing):
		return verdict{code: ExitNotFound}
	case errors.As(err, &unmet), errors.As(err, &dir), errors.As(err, new(*server.NotMember)):
		return verdict{code: ExitPrecondition}
	case errors.As(err, &port):
		return verdict{ExitFailed, "stop the process that uses it, or --port-offset 100, which moves every port"}
	case errors.As(err, &left):
		return left.verdict()
	case errors.As(err, new(*outOfTime)):
		return verdict{ExitTimeout, "a longer --timeout"}
	case errors.As(err, &signal):
		return verdict{code: signal.Code}
	case errors.As(err, &refused):
		return judgeStatus(refused.StatusCode)
	case errors.As(err, &layer):
		return verdict{code: ExitUsage}
	}
	return verdict{}
}

func judgeStatus(status int) verdict {
	switch status {
	case http.StatusNotFound:
		return verdict{code: ExitNotFound}
	case http.StatusConflict:
		return verdict{code: ExitPrecondition}
	case http.StatusForbidden:
		return verdict{ExitDenied, "a certificate whose name is in security.cert-admin-cn of the scheduler"}
	case http.StatusServiceUnavailable:
		return verdict{ExitUnreachable, "flotilla status"}
	}
	return verdict{code: ExitFailed}
}

func judgeClient(err error) verdict {
	var (
		unknown     *client.OutcomeUnknown
		unavailable *client.Unavailable
		canceled    *client.Canceled
		handshake   *security.HandshakeError
		nowhere     *scheduler.BadEndpoint
		away        *scheduler.Unavailable
		refused     *scheduler.Refused
		mismatch    *scheduler.ClusterMismatch
	)
	switch {
	case WrongKind(err):
		return verdict{code: ExitPrecondition}
	case errors.As(err, &unknown):
		return verdict{ExitUnknown, "read the key to see whether the write took effect"}
	case errors.As(err, &unavailable):
		return verdict{ExitUnreachable, "flotilla status"}
	case errors.As(err, &canceled) && errors.Is(err, context.DeadlineExceeded):
		return verdict{ExitTimeout, "a longer --timeout, or flotilla status"}
	case errors.As(err, &handshake) && handshake.Ours:
		return verdict{ExitDenied, "--ca-path, --cert-path and --key-path with files that the cluster accepts"}
	case errors.As(err, &handshake):
		return verdict{code: ExitUnreachable}
	case errors.As(err, &nowhere):
		return verdict{ExitUsage, "--scheduler " + defaultScheduler}
	case errors.As(err, &refused) && strings.HasPrefix(refused.Why, "unknown service"):
		return verdict{ExitFailed, "--scheduler with a scheduler's client port; another server listens there, perhaps a store"}
	case errors.As(err, &away):
		return verdict{ExitUnreachable, fmt.Sprintf("is a scheduler running at %s? --scheduler or FLOTILLA_SCHEDULER names another", strings.Join(away.Endpoints, ","))}
	case errors.As(err, &mismatch):
		return verdict{ExitPrecondition, "check that all endpoints belong to the same cluster"}
	}
	return verdict{}
}

func judgeStore(err error) verdict {
	var (
		bad     *complaint.Bad
		cluster *node.OtherCluster
		other   *node.OtherEngine
		taken   *node.AddressTaken
		runs    *node.RunsAlready
		removed *node.Removed
		full    *engine.NoRoom
	)
	switch {
	case errors.As(err, &full):
		return verdict{ExitFailed, "free space on that disk or enlarge it, then restart: no acknowledged write is lost"}
	case errors.As(err, &bad):
		return verdict{code: ExitUsage}
	case errors.As(err, &cluster):
		return verdict{ExitPrecondition, "check --scheduler, or choose another --data-dir"}
	case errors.As(err, &other):
		return verdict{ExitPrecondition, "--engine " + other.Made}
	case errors.As(err, &taken) && taken.Ours != 0:
		return verdict{ExitPrecondition, "an --addr or --advertise-addr that leads to this store"}
	case errors.As(err, &taken):
		return verdict{ExitPrecondition, fmt.Sprintf("if the disk of store %d is lost, flotilla store remove %d, and restart this store; otherwise restore its directory, or choose another --addr", taken.Store, taken.Store)}
	case errors.As(err, &runs):
		return verdict{ExitPrecondition, "stop that process, or start a new store with an empty --data-dir"}
	case errors.As(err, &removed):
		return verdict{ExitPrecondition, "start a new store in an empty --data-dir"}
	}
	return verdict{}
}

func judgeDataDir(err error) verdict {
	var (
		foreign *datadir.Foreign
		damaged *datadir.Damaged
	)
	switch {
	case errors.As(err, new(*datadir.Locked)):
		return verdict{ExitPrecondition, "stop that process, or choose another --data-dir"}
	case errors.As(err, new(*datadir.Newer)):
		return verdict{ExitPrecondition, "run the newer release"}
	case errors.As(err, &foreign):
		return verdict{ExitPrecondition, "an empty --data-dir, or the directory of a single " + string(foreign.Role)}
	case errors.As(err, &damaged) && damaged.Role == datadir.Scheduler:
		return verdict{ExitFailed, "keep the directory as it is, and restore the disk, or take the cluster over with --recover-cluster-id and an empty --data-dir; " +
			"if other members serve, flotilla member remove this one instead, and start it with --join"}
	case damaged != nil:
		return verdict{ExitFailed, "keep the directory as it is, restore the disk, or start a new store in an empty one"}
	}
	return verdict{}
}
