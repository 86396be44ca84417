package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// The exit codes, as [ExitCode] returns them.
const (
	ExitOK           = errcode.ExitOK
	ExitFailed       = errcode.ExitFailed
	ExitUsage        = errcode.ExitUsage
	ExitNotFound     = errcode.ExitNotFound
	ExitPrecondition = errcode.ExitPrecondition
	ExitUnreachable  = errcode.ExitUnreachable
	ExitTimeout      = errcode.ExitTimeout
	ExitUnknown      = errcode.ExitUnknown
	ExitDenied       = errcode.ExitDenied
	ExitDoneInPart   = errcode.ExitDoneInPart
)

// errorFormatVariable is the environment variable whose value "json" selects errors in JSON. The
// flag --output does not, because scripts that use it expect text on standard error.
const errorFormatVariable = "FLOTILLA_ERROR_FORMAT"

// ExitCode returns the exit code of a command that ended with err.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if errors.As(err, new(*temporary)) {
		return ExitUnreachable
	}
	entry, source := errcode.Of(err)
	if signal := new(Signaled); entry.Exit == errcode.ExitSignal && errors.As(source, &signal) {
		return signal.Exit
	}
	return entry.Exit
}

// adviceByCode is for errors that have no Advice method, because programs other than this command
// receive them too.
var adviceByCode = map[string]string{
	errcode.Usage:               "flotilla help",
	errcode.PortInUse:           "stop the process that uses it, or --port-offset 100, which moves every port",
	errcode.PermissionDenied:    "a certificate whose name is in security.cert-admin-cn of the scheduler",
	errcode.OutcomeUnknown:      "read the key to see whether the write took effect",
	errcode.Unavailable:         "flotilla status",
	errcode.Timeout:             "a longer --timeout, or flotilla status",
	errcode.CertificateRejected: "--ca-path, --cert-path and --key-path with files that the cluster accepts, or --client-dir",
	errcode.InvalidEndpoint:     "--scheduler " + defaultScheduler,
	errcode.NotAScheduler:       "--scheduler with a scheduler's client port; another server listens there, perhaps a store or a gateway",
	errcode.ClusterMismatch:     "check that all endpoints belong to the same cluster",
}

// Advice returns what the user can try after err, or "" if there is nothing to suggest.
func Advice(err error) string {
	entry, source := errcode.Of(err)
	switch source := source.(type) {
	case interface{ Advice() string }:
		return source.Advice()
	case *scheduler.Refused:
		if entry.Code == errcode.PermissionDenied {
			return "ask an administrator to check your rights with flotilla access show"
		}
	case *scheduler.Unavailable:
		advice := fmt.Sprintf("is a scheduler running at %s? --scheduler or FLOTILLA_SCHEDULER names another, as does --client-dir or FLOTILLA_CLIENT_DIR", strings.Join(source.Endpoints, ","))
		if len(source.Endpoints) >= 3 {
			advice += "; " + ifHostsAreLost
		}
		return advice
	}
	return adviceByCode[entry.Code]
}

// ifHostsAreLost ends the advice for a cluster without a leading scheduler.
const ifHostsAreLost = "if two of three hosts are lost for good, run flotilla recover hosts on the third"

// adviceFor is [Advice], improved by what is known about the cause and the command.
func adviceFor(err error, command string) string {
	var (
		bad    *badConfig
		better *advised
	)
	known := !client.IsOutcomeUnknown(err)
	switch {
	case known && GaveUp(err) && errcode.SaysDiskFull(err.Error()):
		return "flotilla status to see the full stores; then free space on their disks, delete data, or add a store"
	case known && errcode.SaysNoLeader(err.Error()):
		return "start the scheduler's members that are down: one answers, but a leader needs a majority of them, " +
			"and a new cluster may need all; " + ifHostsAreLost
	case errors.As(err, &better):
		return better.try
	case errors.Is(err, client.ErrPermissionDenied):
		return "" // the refusal says what to do
	case errors.Is(err, client.ErrKeyspaceNotFound):
		return "flotilla keyspace list; --keyspace or " + KeyspaceVariable + " selects a keyspace"
	case WrongKind(err):
		return otherKind(err, command)
	case errors.As(err, &bad) && bad.unknownKey():
		return command + " --print-config shows every key" // without the file, which would be rejected again
	case errors.As(err, new(*usageError)) && strings.Contains(command, " "):
		return command + " --help"
	}
	return Advice(err)
}

// Describe returns an error's message followed by advice. It is one line, except that a bad
// configuration gets one line for each error.
func Describe(err error, command string) string {
	between := " "
	if errors.As(err, new(*badConfig)) {
		between = "\nflotilla: "
	}
	text := strings.ReplaceAll(err.Error(), "\n", between)
	if try := adviceFor(err, command); try != "" {
		text += ". Try: " + try
	}
	return text
}

// printError prints the error that ended a command.
func printError(w io.Writer, err error, command string) {
	if os.Getenv(errorFormatVariable) != "json" {
		fmt.Fprintln(w, "flotilla: "+Describe(err, command))
		return
	}
	entry, _ := errcode.Of(err)
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(struct { // a failure could not be reported either
		Code  string `json:"code"`
		Error string `json:"error"`
		Try   string `json:"try,omitempty"`
	}{entry.Code, err.Error(), adviceFor(err, command)})
}
