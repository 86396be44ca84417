//go:build unix

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
)

const (
	programs         = 4 // each has its own client, with its own connections and cache of regions
	workersOfProgram = 6
)

// txnClients are programs that run a workload.
type txnClients struct {
	*workload.Workload
	t     *testing.T
	stage *stage
	mode  txnMode
	stops [programs]func(kill bool)

	committed, unknown, tooOld, deadlocks, unexplained atomic.Int64
}

func startTxnClients(t *testing.T, s *stage, mode txnMode, keys [][]byte) *txnClients {
	began := time.Now()
	c := &txnClients{t: t, stage: s, mode: mode, Workload: workload.New(workload.Options{
		Keys:  keys,
		Now:   func() time.Duration { return time.Since(began) },
		Kinds: []workload.Kind{workload.Bank, workload.Lists, workload.LongFork, workload.Skew, workload.Lists, workload.Mixed, workload.Booking},
		Modes: workload.AllModes(), Shortcuts: true, Disposable: disposableKeys(),
	})}
	for program := range programs {
		check(t, c.start(program))
		t.Cleanup(func() { c.stops[program](true) })
	}
	return c
}

// start starts a program. A killed one loses its connections to the stores at once, so it
// leaves its locks and its outcomes to others.
func (c *txnClients) start(program int) error {
	life, kill := context.WithCancel(c.t.Context())
	dial := grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(life, "tcp", address)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(life, func() { _ = conn.Close() }) // gRPC may have closed it
		return stalling{conn}, nil
	})
	kv, err := client.Dial(within(c.t, 10*time.Second), []string{c.stage.Scheduler.Address}, c.stage.TLS,
		client.Options{Protocol: c.mode.protocol, DialOptions: []grpc.DialOption{dial}})
	if err != nil {
		kill()
		return err
	}
	working, stop := context.WithCancel(life)
	var workers sync.WaitGroup
	for i := range workersOfProgram {
		random := rand.New(rand.NewPCG(c.stage.rand.Uint64(), 0))
		workers.Go(func() {
			for working.Err() == nil {
				c.step(life, kv, program*workersOfProgram+i, random)
			}
		})
	}
	c.t.Cleanup(kv.Close)
	c.stops[program] = func(killed bool) {
		if stop(); killed {
			kill()
		}
		workers.Wait()
	}
	return nil
}

// stalling delays some writes to a store, so that requests of other programs overtake them.
// Without that, a reader rarely gets between a commit's timestamp and its request.
type stalling struct{ net.Conn }

func (s stalling) Write(p []byte) (int, error) {
	if rand.IntN(100) == 0 {
		time.Sleep(rand.N(50 * time.Millisecond)) //sleep: how long a fault lasts
	}
	return s.Conn.Write(p)
}

// step runs one transaction. Half of the workers have the time to outlast an election. The
// others give up soon, at any point of the protocol, and so keep working during a fault.
func (c *txnClients) step(ctx context.Context, kv *client.Client, number int, random *rand.Rand) {
	most := []time.Duration{4 * time.Second, 200 * time.Millisecond}[number%2]
	ctx, cancel := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(most))))
	defer cancel()
	switch err := c.Step(ctx, kv, number, random); {
	case err == nil:
		c.committed.Add(1)
	case client.IsOutcomeUnknown(err):
		c.unknown.Add(1)
	case errors.Is(err, client.ErrTooOld) && c.mode.collects:
		c.tooOld.Add(1)
	case errors.Is(err, client.ErrDeadlock):
		c.deadlocks.Add(1)
	case errors.Is(err, client.ErrLockWait):
	case errors.Is(err, client.ErrConflict), errors.As(err, new(*client.Canceled)), errors.As(err, new(*client.Unavailable)):
	case c.unexplained.Add(1) <= 5:
		c.t.Errorf("no fault explains this error: %v", err)
	}
}

// kill is a maker. It replaces the program at once, while the scheduler still runs, so it must
// be the first fault of its round.
func (c *txnClients) kill(i int) (what string, begin, end func() error) {
	program := i % programs
	return fmt.Sprintf("kill client-%d", program+1), func() error {
		c.stops[program](true)
		return c.start(program)
	}, nothing
}

// stop lets all programs finish their transactions.
func (c *txnClients) stop() {
	for _, stop := range c.stops {
		stop(false)
	}
}

func (c *txnClients) commits() int { return int(c.committed.Load()) }

// waitForCommits waits until n more transactions have committed.
func (c *txnClients) waitForCommits(n int) error {
	ctx := within(c.t, 30*time.Second)
	for goal := c.commits() + n; c.commits() < goal; time.Sleep(10 * time.Millisecond) { //sleep: polls the count
		if ctx.Err() != nil {
			return fmt.Errorf("%d of %d commits are missing although there is no fault\n%s", goal-c.commits(), n, c.stage.tails())
		}
	}
	return nil
}
