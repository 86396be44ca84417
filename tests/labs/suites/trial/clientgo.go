package trial

import (
	"context"
	"os"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/process"
)

// clientGoVariable names the binary of tests/compat/_course, which `make client-go` builds.
const clientGoVariable = "LAB_CLIENT_GO"

// clientGo implements Clients with that program. It judges its own results.
type clientGo struct {
	t       *judge.T
	trial   *Trial
	program *process.Process
}

// StartClientGo starts the workload "raw" or "txn" of an unmodified client-go, if it was asked for.
func (c *Trial) StartClientGo(workload string) []Clients {
	path := os.Getenv(clientGoVariable)
	if path == "" {
		return nil
	}
	p, err := process.Start(process.Command{Name: "client-go", Dir: c.Scheduler.Dir, Path: path, Args: []string{workload, c.Scheduler.Address}})
	if err != nil {
		c.t.Fatalf("%s must name the program that make client-go builds: %v", clientGoVariable, err)
	}
	c.t.Cleanup(func() { _ = p.Kill() }) // it is our child
	return []Clients{clientGo{c.t, c, p}}
}

// Progress waits for rounds that begin after now. Each round writes, and then checks all data.
func (c clientGo) Progress(ctx context.Context) error {
	now := time.Now().UnixNano()
	for rounds := 0; rounds < 5; {
		line, err := c.program.Line(ctx)
		if err != nil {
			c.Stop()
			return err
		}
		if began, _ := strconv.ParseInt(line, 10, 64); began > now {
			rounds++
		}
	}
	return nil
}

// Stop leaves the program running, because Check needs more rounds.
func (c clientGo) Stop() {
	if c.program.Exited() != nil {
		c.t.Fatalf("client-go has ended with\n%s", c.program.Tail(1))
	}
}

func (c clientGo) Check() {
	c.trial.Await("client-go to check its data", c.Progress)
	c.t.Notef("with client-go")
}
