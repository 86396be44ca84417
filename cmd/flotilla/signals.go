package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// signalCodes are the exit codes of a process that a signal ended.
var signalCodes = map[os.Signal]int{syscall.SIGHUP: 129, os.Interrupt: 130, syscall.SIGTERM: 143}

// untilSignal is a context that ends with the first SIGINT or SIGTERM, which asks
// for an orderly end. The second one ends the process at once.
//
// SIGHUP calls reopen, because another process has moved the log file. Without a log file,
// when reopen is nil, it means that the terminal has closed, and asks for an orderly end too,
// unless the process was started to ignore it (nohup).
//
// While the context lasts an idle process gives memory back (trim.go).
func untilSignal(parent context.Context, reopen func()) (ctx context.Context, stop func()) {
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
					cancel(&signaled{name: s.String(), code: signalCodes[s]})
				case s != syscall.SIGHUP: // of which a terminal that closes sends several
					os.Exit(signalCodes[s])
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

// interrupted returns the signal that ended ctx, if any, in place of the error that it caused.
func interrupted(ctx context.Context, err error) error {
	if errors.As(err, new(*goesOn)) {
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}
