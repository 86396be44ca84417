package locked

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const help = `Wait for the lock NAME, run COMMAND while renewing the lock, and release it. The lock is the
transactional key NAME. COMMAND gets the standard streams, signals, and these variables:

  FLOTILLA_LOCK_TOKEN   a number that is greater than that of every earlier holder
  FLOTILLA_LOCK_NAME    NAME
  FLOTILLA_LOCK_VALUE   the key's value; a transaction that expects it commits only under the lock

If the lock cannot be renewed, COMMAND and its children get SIGTERM, and then SIGKILL before the
lock expires. Processes that outlive COMMAND are killed after five seconds. A suspended job
(Ctrl-Z) does not renew the lock.

The exit code is that of COMMAND. It is 1 if the lock was lost, 4 if --no-wait found it held, and
6 after --timeout. After Ctrl-C, flotilla waits for COMMAND, releases the lock and dies of SIGINT,
so that a calling script stops too.`

// invocation is one run of flotilla lock.
type invocation struct {
	command.Cluster
	con *command.Console

	ttl         time.Duration
	noWait      bool
	limitedWait bool // --timeout was given

	name string // as typed
	key  string
	argv []string
}

// Command returns flotilla lock.
func Command(con *command.Console) *cobra.Command {
	v := &invocation{con: con}
	c := &cobra.Command{
		Use:   "lock NAME [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a lock",
		Long:  help,
		Example: `  flotilla lock locks/migration -- ./migrate.sh
  flotilla lock locks/report --no-wait -- make report`,
		Args: v.parse,
		RunE: func(*cobra.Command, []string) error { return v.run() },
	}

	v.Add(c)
	v.AddKeyspace(c)
	c.Flags().DurationVar(&v.ttl, "ttl", 15*time.Second, "how long the lock outlives a holder that has crashed")
	c.Flags().BoolVar(&v.noWait, "no-wait", false, "fail if the lock has another holder")

	timeout := c.PersistentFlags().Lookup("timeout")
	timeout.Usage, timeout.DefValue = "time limit for acquiring the lock (default none)", "0"
	return c
}

func (v *invocation) parse(c *cobra.Command, args []string) error {
	if c.ArgsLenAtDash() != 1 || len(args) < 2 {
		return errors.New("give the lock's name, then --, and then the command")
	}
	if v.ttl < time.Second {
		return fmt.Errorf("--ttl is %v; give at least 1s", v.ttl)
	}

	keys, err := command.ParseKeys(args[0])
	if err != nil {
		return err
	}
	v.name, v.key, v.argv = args[0], string(keys[0]), args[1:]
	v.limitedWait = c.Flags().Changed("timeout")

	_, err = exec.LookPath(v.argv[0]) // before a wait that may be long
	return err
}

func (v *invocation) run() error {
	interrupts := make(chan os.Signal, 1)
	notify(interrupts, os.Interrupt)
	err := v.acquireAndRun()
	signal.Stop(interrupts)

	if len(interrupts) > 0 {
		return command.DieOfInterrupt(err)
	}
	return err
}

func (v *invocation) acquireAndRun() error {
	// This channel also covers the moment between the acquisition and the command's start.
	signals := make(chan os.Signal, 16)
	notify(signals, endingSignals...)
	defer signal.Stop(signals)

	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	interrupts := make(chan os.Signal, 1)
	notify(interrupts, endingSignals...)
	defer signal.Stop(interrupts)
	go func() {
		select {
		case s := <-interrupts:
			cancel(command.EndedBy(s))
		case <-ctx.Done():
		}
	}()

	acquired := false
	err := v.OnEitherSite().Connect(ctx, client.Options{}, func(_ *scheduler.Client, c *client.Client) error {
		l, err := v.acquire(ctx, c)
		if err != nil {
			return err
		}

		acquired = true
		return v.runAndRelease(l, signals)
	})

	switch {
	case acquired:
		return err
	case command.WrongKind(err):
		return command.Advise(fmt.Errorf("a lock needs transactional keys: %w", err),
			"a transactional cluster, or --keyspace with a keyspace that has transactional keys")
	}
	return command.Interrupted(ctx, err)
}

// acquire limits its first attempt in any case, so that it never waits without a message.
func (v *invocation) acquire(ctx context.Context, c *client.Client) (*lock.Lock, error) {
	limited, cancel := context.WithTimeout(ctx, v.Timeout)
	defer cancel()

	o := lock.Options{TTL: v.ttl}
	l, err := lock.TryAcquire(limited, c, v.key, o)
	if !errors.Is(err, lock.ErrHeld) {
		return l, err
	}

	held := fmt.Sprintf("the lock %s is held", command.Abridged(v.name))
	holder, err := lock.Leader(limited, c, v.key)
	if err == nil && holder != "" {
		held += " by " + command.Abridged(command.Printable([]byte(holder)))
	}
	if v.noWait {
		return nil, command.NotMet(held)
	}

	v.con.Notef("%s; waiting", held)
	if v.limitedWait {
		ctx = limited
	}
	l, err = lock.Acquire(ctx, c, v.key, o)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, command.OutOfTime(fmt.Sprintf("the lock was not acquired within %v", v.Timeout))
	}
	return l, err
}

// notify is like signal.Notify, but an ignored signal stays so, also for the command (nohup).
func notify(c chan<- os.Signal, signals ...os.Signal) {
	for _, s := range signals {
		if !signal.Ignored(s) {
			signal.Notify(c, s)
		}
	}
}
