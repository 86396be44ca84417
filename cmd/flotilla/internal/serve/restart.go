package serve

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/kv/node"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// fileKeys name files that a mount or another service may provide after the server's first attempt.
var fileKeys = []string{"security.ca-path", "security.cert-path", "security.key-path", "log.file.filename"}

// shortages are the errors of a machine that has run out of something.
var shortages = []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE}

// startFailure is the error of a server that has not served yet.
type startFailure struct{ error }

func (e *startFailure) Unwrap() error { return e.error }

// restartAfterTemporaryErrors gives the errors of a server whose cause can pass the exit code after
// which every release's units restart it. The server exits and does not wait, so that the next
// attempt reads the files again: the cause may also be a mistake that somebody is correcting.
//
// Except for a missing address, this applies only under systemd. Scripts rely on the usual codes.
func (r *roleFlags) restartAfterTemporaryErrors(c *cobra.Command) {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if err == nil || r.check || r.print {
			return err
		}

		if allCauses(err, isTemporary) {
			return command.Temporary(err)
		}
		return err
	}
}

// isTemporary reports whether a server should be started again after an error.
func isTemporary(err error) bool {
	if os.Getenv("NOTIFY_SOCKET") != "" {
		return canPass(err)
	}
	return lacksAddress(err)
}

// allCauses applies a test to each error of a configuration, or else to err itself.
func allCauses(err error, test func(error) bool) bool {
	if all, ok := errors.AsType[config.Errors](err); ok {
		return !slices.ContainsFunc(all, func(err error) bool { return !test(err) })
	}
	return test(err)
}

// lacksAddress reports whether this machine does not have the server's address, or cannot resolve it.
func lacksAddress(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "listen" {
		return errors.Is(op, socketerr.AddrNotAvailable) || errors.As(op, new(*net.DNSError))
	}
	return errors.As(err, new(*otherHost))
}

// canPass reports whether a later start may succeed with the same configuration and data.
//
// node.RunsAlready is left out on purpose: a copy of a store that kept trying would take over as
// soon as the original restarts.
func canPass(err error) bool {
	if lacksAddress(err) || errors.Is(err, socketerr.AddrInUse) || errors.As(err, new(*datadir.Locked)) {
		return true
	}
	if bad, ok := errors.AsType[*config.Error](err); ok {
		return slices.ContainsFunc(fileKeys, func(key string) bool { return strings.HasSuffix(bad.Key, key) }) // also in a role's section
	}
	if taken, ok := errors.AsType[*node.AddressTaken](err); ok {
		return taken.Ours != 0 // an outdated DNS record can lead to another store
	}

	// A running server whose write has failed stays down, whatever the cause. After a failed sync,
	// the system may still return data that is not on the disk.
	return errors.As(err, new(*startFailure)) && (isShortage(err) || isFromScheduler(err))
}

func isShortage(err error) bool {
	entry, _ := errcode.Of(err)
	number, _ := errors.AsType[syscall.Errno](err)
	return entry.Code == errcode.DiskFull || slices.Contains(shortages, number)
}

// isFromScheduler reports whether the cause may be the scheduler's state, clock or configuration.
// A removed store and a store of another cluster have errors of their own.
func isFromScheduler(err error) bool {
	return errors.As(err, new(*scheduler.Unavailable)) || errors.As(err, new(*scheduler.Refused)) ||
		errors.As(err, new(*scheduler.NotBootstrapped))
}
