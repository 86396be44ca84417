package trial

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/process"
)

// asChild is the variable that turns the test binary into a process of the cluster.
const asChild = "LAB_AS_CHILD"

// Main runs the tests. In the processes that a trial starts, it runs child in their place.
func Main(m *testing.M, child func()) {
	if os.Getenv(asChild) == "" {
		os.Exit(m.Run())
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "FLOTILLA_") {
			_ = os.Unsetenv(name) // it is meant for the user's own cluster
		}
	}
	child()
}

// Trial is a scheduler, three stores and their clients.
type Trial struct {
	*process.Cluster
	Admin *admin.Client
	KV    *client.Client

	t       *judge.T
	clients []Clients
}

// Clients use the cluster during the faults.
type Clients interface {
	// Progress waits until some more writes are acknowledged.
	Progress(context.Context) error

	// Stop ends the work, and judges what the clients have seen. It may be called again.
	Stop()

	// Check compares the data of the recovered cluster with what the clients were told.
	Check()
}

// Start starts a cluster of the test binary, which ends with the run. The options need only say how
// the stores are configured.
func Start(t *judge.T, o process.ClusterOptions) *Trial {
	c := &Trial{t: t}
	self, err := os.Executable()
	if err != nil {
		t.Fatalf("the step runs the test binary as flotilla: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), t.Patience(patience))
	defer cancel()
	o.Binary, o.Env, o.Dir, o.Stores, o.Links = self, []string{asChild + "=1", "GORACE=halt_on_error=1"}, t.TempDir(), 3, true
	if c.Cluster, err = process.StartCluster(ctx, o); err != nil {
		c.failIfExited(err)
		t.Slowf("the cluster did not start: %v", err)
	}
	t.Cleanup(func() {
		_ = c.Kill() // they are our children
		for _, store := range c.Stores {
			if t.Failed() {
				t.Logf("--- the log of %s ends with\n%s", store.Name, store.Tail(10))
			}
		}
	})
	c.Admin = admin.NewClient("http://"+c.Scheduler.Address, http.DefaultClient.Do)
	c.Await("a client to connect", func(ctx context.Context) (err error) {
		c.KV, err = client.Dial(ctx, c.Endpoints(), nil, client.Options{RawOnly: true, Patience: t.Patience(500 * time.Millisecond)})
		return err
	})
	t.Cleanup(c.KV.Close)
	return c
}

// patience limits each wait. A correct cluster needs about a second.
const patience = 20 * time.Second

// Await polls until a condition holds. If it never does, only what the clients have seen so far
// can give a verdict.
func (c *Trial) Await(what string, condition func(context.Context) error) {
	c.logf("waiting for %s", what)
	ctx, cancel := context.WithTimeout(c.t.Context(), c.t.Patience(patience))
	defer cancel()
	ctx, stop := c.Watch(ctx)
	defer stop()
	err := process.Poll(ctx, 50*time.Millisecond, func() error { return condition(ctx) })
	c.failIfExited(c.Exited())
	if err != nil {
		c.stopClients()
		c.t.Slowf("waited in vain for %s: %v", what, err)
	}
}

// failIfExited ends the run if err says that a process has exited by itself.
func (c *Trial) failIfExited(err error) {
	var exit *process.Exit
	if !errors.As(err, &exit) {
		return
	}
	switch verdict, reason := judge.Crash(string(exit.Log)); {
	case verdict == judge.Unwritten:
		c.t.End(verdict, reason)
	case reason != "":
		c.t.Logf("%v", exit)
		c.t.Fatalf("%s died of a %s", exit.Name, reason)
	case exit.Name == "scheduler" || strings.Contains(string(exit.Log), "in use"): // another program has taken its port
		c.t.Slowf("%v", exit)
	}
	c.t.Fatalf("%v", exit)
}

func (c *Trial) logf(format string, args ...any) {
	c.t.Logf("%s  %s", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
