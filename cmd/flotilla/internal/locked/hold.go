package locked

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client/lock"
)

// inherited is the environment from before cli.Main removes the proxies, which a command may need.
var inherited = os.Environ()

// errUnsupervised means that nobody has seen the end of the command's processes.
var errUnsupervised = errors.New("the command's supervisor was killed, so its processes may still run; " +
	"the lock stays until it expires")

// errTerminated means that the supervisor has ended the command, whatever its exit code says.
var errTerminated = errors.New("the command was stopped")

// runAndRelease runs the command, and releases the lock when all its processes have ended.
func (v *invocation) runAndRelease(l *lock.Lock, signals chan os.Signal) error {
	result := v.runJob(l, signals)
	if errors.Is(result, errUnsupervised) {
		return result
	}

	switch err := l.Release(); {
	case errors.Is(result, lock.ErrLost):
	case errors.Is(err, lock.ErrLost):
		return fmt.Errorf("%w; the command may have finished without it", err)
	case err != nil:
		v.con.Notef("the lock may stay for up to %v, because its release failed: %v", v.ttl, err)
	}
	return result
}

func (v *invocation) runJob(l *lock.Lock, signals chan os.Signal) error {
	if len(signals) > 0 {
		return command.EndedBy(<-signals)
	}
	notifyWhileRunning(signals)

	// The command has half of the time between the end of the lock's context and its deadline.
	nextLimit := func() time.Time { return l.Deadline().Add(-v.ttl / 8) }
	limit := nextLimit()

	// If flotilla is suspended, the supervisor sends SIGTERM by itself. It does so later than
	// flotilla would, so that it has learned of a renewal at the last moment.
	j, err := startJob(v.argv, v.environment(l), limit, v.ttl/16)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- j.wait() }()

	ticks, lost := time.Tick(v.ttl/32), l.Context().Done()
	for {
		select {
		case s := <-signals:
			j.signal(s)
		case <-lost:
			lost = nil
			j.terminate()
		case <-ticks:
		case err := <-ended:
			stopped := lost == nil || time.Now().After(limit) || errors.Is(err, errTerminated)
			if stopped && !errors.Is(err, errUnsupervised) {
				return fmt.Errorf("%w; the command was stopped", cmp.Or(context.Cause(l.Context()), lock.ErrLost))
			}
			return err
		}

		if time.Now().Before(limit) { // otherwise the command is being killed
			limit = nextLimit()
			j.killAt(limit)
		}
	}
}

func (v *invocation) environment(l *lock.Lock) []string {
	return slices.Concat(inherited, v.Variables(), []string{
		"FLOTILLA_LOCK_NAME=" + v.name,
		"FLOTILLA_LOCK_VALUE=" + l.Value(),
		fmt.Sprint("FLOTILLA_LOCK_TOKEN=", l.Token()),
	})
}
