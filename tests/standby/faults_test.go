//go:build linux

package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// A fault begins when it is called. It returns its description, and the function that ends it.
type fault func() (what string, end func() error)

// faults returns one fault of each kind, in an order that the seed chooses.
func (p *pair) faults() []fault {
	all := []fault{
		func() (string, func() error) { return p.kill(p.source, p.source.Stores[p.random.IntN(3)]) },
		func() (string, func() error) { return p.kill(p.source, p.source.Members[p.random.IntN(3)].Role) },
		func() (string, func() error) { return p.kill(p.source, p.source.Gateways[p.random.IntN(3)].Role) },
		func() (string, func() error) { return p.killJob(p.source, p.source.backupJob) },
		func() (string, func() error) { return p.killInStep(p.standby.Stores[p.random.IntN(3)]) },
		func() (string, func() error) { return p.killInStep(p.standby.Members[p.random.IntN(3)].Role) },
		func() (string, func() error) {
			p.aimAtStep()
			return p.killJob(p.standby, p.standby.follower)
		},
		func() (string, func() error) { return p.killInStep(p.standby.Roles()...) },
		func() (string, func() error) {
			return p.disturbStorage("S3 is down", s3test.Every(1, s3test.Reset, s3test.SlowDown))
		},
		func() (string, func() error) {
			return p.disturbStorage("S3 loses responses", s3test.Every(3, s3test.LoseResponse, s3test.CutShort))
		},
	}
	p.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (p *pair) kill(s *site, victims ...*process.Role) (what string, restart func() error) {
	var killed []*process.Role
	for _, r := range victims {
		require.NoError(p.t, r.Exited()) // a restart must not hide a crash

		// Another fault may have killed this process, and then restarts it.
		if !hasEnded(r) {
			require.NoError(p.t, r.Kill())
			killed = append(killed, r)
		}
	}

	what = fmt.Sprintf("%s of %s is killed", victims[0].Name, s.name)
	if len(victims) > 1 {
		what = fmt.Sprintf("all servers of %s are killed", s.name)
	}
	return what, func() (err error) {
		for _, r := range killed {
			err = errors.Join(err, r.Restart())
		}
		return err
	}
}

// killJob restarts the job only when a scheduler responds, because a job that cannot connect exits.
func (p *pair) killJob(s *site, job *process.Role) (string, func() error) {
	what, restart := p.kill(s, job)
	return what, func() error {
		ctx, cancel := context.WithTimeout(p.t.Context(), wait.Deadline)
		defer cancel()

		err := process.Poll(ctx, 100*time.Millisecond, func() error {
			_, _, err := s.Admin().Standby(ctx)
			return err
		})
		return errors.Join(err, restart())
	}
}

func (p *pair) killInStep(victims ...*process.Role) (what string, restart func() error) {
	p.aimAtStep()
	return p.kill(p.standby, victims...)
}

// aimAtStep returns at a moment when the follower is likely to be writing. Another fault may keep
// the follower idle, so the wait for a step is short, and may fail.
func (p *pair) aimAtStep() {
	const patience, lengthOfStep = 2 * time.Second, 80 * time.Millisecond

	before, began := p.storage.changeReads.Load(), time.Now()
	wait.Until(p.t, "the follower begins a step", func() bool {
		return p.storage.changeReads.Load() > before || time.Since(began) > patience
	})
	p.pause(lengthOfStep)
}

func (p *pair) disturbStorage(what string, choose chooseFault) (string, func() error) {
	p.storage.outage.Store(&choose)
	return what, func() error {
		p.storage.outage.Store(nil)
		return nil
	}
}

// during begins some faults, and then calls do. The faults end after a few seconds, whether do has
// returned or not. It returns when all servers are ready again.
func (p *pair) during(faults []fault, do func()) {
	p.t.Helper()
	var ends []func() error
	for _, begin := range faults {
		what, end := begin()
		p.logf("%s", what)
		ends = append(ends, end)
	}

	var ending errgroup.Group
	for _, end := range ends {
		length := time.Second + time.Duration(p.random.Int64N(int64(3*time.Second)))
		ending.Go(func() error {
			time.Sleep(length) //sleep: the length of the fault
			return end()
		})
	}
	func() {
		// Even after a failure, no process may be started once the cleanup has begun.
		defer func() { require.NoError(p.t, ending.Wait()) }()
		do()
	}()

	p.source.awaitReady()
	p.standby.awaitReady()
}

// nextFaults takes two faults from a list, which it refills with one fault of each kind.
func (p *pair) nextFaults() []fault {
	if len(p.plannedFaults) < 2 {
		p.plannedFaults = p.faults()
	}
	next := p.plannedFaults[:2]
	p.plannedFaults = p.plannedFaults[2:]
	return next
}
