package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// signalCodes are the exit codes of a process that a signal ended.
var signalCodes = map[os.Signal]int{syscall.SIGHUP: 129, os.Interrupt: 130, syscall.SIGQUIT: 131, syscall.SIGTERM: 143}

// EndedBy returns the error of a command that s has ended.
func EndedBy(s os.Signal) error { return &Signaled{Name: s.String(), Exit: signalCodes[s]} }

// DieOfInterrupt makes [Run] end the process with SIGINT, after it has printed err as usual. After
// Ctrl-C, bash continues its script if the command exits by itself, even with 130.
func DieOfInterrupt(err error) error { return &fatalInterrupt{cmp.Or(err, error(ChildExit(ExitOK)))} }

type fatalInterrupt struct{ error }

func (e *fatalInterrupt) Unwrap() error { return e.error }

// raiseInterrupt returns where a process cannot die of SIGINT: on Windows, and as the first
// process of a container.
func raiseInterrupt() {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Pid == 1 {
		return
	}

	signal.Reset(os.Interrupt)
	if self.Signal(os.Interrupt) == nil {
		time.Sleep(5 * time.Second) // another thread may handle the signal
	}
}

// UntilSignal returns a context that ends at the first SIGINT or SIGTERM, to start an orderly
// shutdown. A second signal exits at once.
//
// SIGHUP calls reopen, for log rotation. If reopen is nil, SIGHUP means that the terminal has
// closed and also starts a shutdown, unless the process was started to ignore it (nohup).
//
// Until the context ends, an idle process releases memory (trim.go).
func UntilSignal(parent context.Context, reopen func()) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	go trimWhenIdle(ctx)
	signals := make(chan os.Signal, 2)
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if reopen != nil || !signal.Ignored(syscall.SIGHUP) {
		ends = append(ends, syscall.SIGHUP)
	}
	signal.Notify(signals, ends...)
	finished := make(chan struct{})
	go func() {
		for {
			select {
			case s := <-signals:
				switch {
				case s == syscall.SIGHUP && reopen != nil:
					reopen()
				case ctx.Err() == nil:
					cancel(EndedBy(s))
					noteSignal(EndedBy(s))
				case s != syscall.SIGHUP: // a closing terminal sends several
					select {
					case <-finished: // stop has ended the context, so this may be the first signal
						return
					default:
						os.Exit(signalCodes[s])
					}
				}
			case <-finished:
				return
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(finished)
		cancel(nil)
	}
}

// UntilTermination is like UntilSignal for a command that must restore the terminal. SIGTERM, SIGHUP
// and SIGQUIT end the context, and never exit at once. A write to a broken pipe returns an error.
// SIGINT is left to the caller.
func UntilTermination() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals, ignored := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	signal.Notify(ignored, syscall.SIGPIPE)
	go func() {
		select {
		case s := <-signals:
			cancel(EndedBy(s))
			noteSignal(EndedBy(s))
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		signal.Stop(ignored)
		cancel(nil)
	}
}

// Interrupted returns the signal that ended ctx, if any, in place of the error that it caused.
func Interrupted(ctx context.Context, err error) error {
	unsettled := errors.As(err, new(*advised)) && client.IsOutcomeUnknown(err) // the user needs the advice
	if errors.As(err, new(*stillRunning)) || unsettled {
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}
