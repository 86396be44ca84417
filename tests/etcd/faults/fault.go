//go:build unix

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// An Action is what happens to a process.
type Action string

// The actions.
const (
	Kill            Action = "killed" // SIGKILL, and a restart
	Pause           Action = "paused" // SIGSTOP, and SIGCONT
	CutFromGateways Action = "cut off from the gateways"
	CutFromStores   Action = "cut off from the stores and schedulers"
	CutFromAll      Action = "cut off from all servers"
)

// A Fault affects some processes for a time.
type Fault struct {
	Action   Action
	Target   Target
	Takeover bool // Length counts from the time when another store has replaced the sequencer
	Length   time.Duration
}

// For returns the fault that applies the action to a target for a time.
func (a Action) For(length time.Duration, target Target) Fault {
	return Fault{Action: a, Target: target, Length: length}
}

// Takeovers returns a fault of the sequencer for each action that deposes it. The fault outlasts the
// takeover by length.
func Takeovers(length time.Duration) (all []Fault) {
	for _, action := range []Action{Kill, Pause, CutFromStores, CutFromAll} {
		all = append(all, Fault{Action: action, Target: Sequencer, Takeover: true, Length: length})
	}
	return all
}

func (f Fault) String() string {
	if f.Takeover {
		return fmt.Sprintf("%s: %s until %v after the takeover", f.Target, f.Action, f.Length)
	}
	return fmt.Sprintf("%s: %s for %v", f.Target, f.Action, f.Length)
}

// An Outage describes a fault in progress. It has the indexes of gateways.
type Outage struct {
	Hit     []int
	Serving []int // those that run and reach the stores
}

// Inject starts a fault, waits for the takeover if the fault has one, and calls during. It then
// waits for the fault's length, ends the fault, and returns when all processes serve again.
func (k *Keyspace) Inject(ctx context.Context, f Fault, during func(Outage)) error {
	ctx, cancel := context.WithTimeout(ctx, 2*wait.Deadline)
	defer cancel()

	victims, err := k.await(ctx, f.Target)
	if err != nil {
		return fmt.Errorf("find %s: %w", f.Target, err)
	}

	begin, end := k.Cluster.steps(f.Action)
	for _, r := range victims {
		err = errors.Join(err, r.Exited(), begin(r)) // a restart must not hide a crash
	}

	outage := k.Cluster.outage(victims)
	if err == nil && f.Takeover {
		err = k.awaitTakeover(ctx, f.Action, victims[0], outage.Serving)
	}
	if err == nil {
		during(outage)
		time.Sleep(f.Length) //sleep: the length of the fault
	}

	for _, r := range victims {
		err = errors.Join(err, end(r))
	}
	for _, r := range victims {
		err = errors.Join(err, r.WaitReady(ctx))
	}
	if err = errors.Join(err, k.Cluster.WaitEtcd(ctx, k.App)); err != nil {
		return fmt.Errorf("%v: %w", f, err)
	}
	return nil
}

func (c *Cluster) outage(victims []*process.Role) (o Outage) {
	for i, g := range c.Gateways {
		if slices.ContainsFunc(victims, func(r *process.Role) bool { return r.Process == g.Process }) {
			o.Hit = append(o.Hit, i)
		} else {
			o.Serving = append(o.Serving, i)
		}
	}
	return o
}

// steps returns the functions that begin and end an action.
func (c *Cluster) steps(a Action) (begin, end func(*process.Role) error) {
	others := c.Roles()
	switch a {
	case Kill:
		return (*process.Role).Kill, (*process.Role).Restart
	case Pause:
		return (*process.Role).Pause, (*process.Role).Resume
	case CutFromGateways:
		others = c.gateways()
	case CutFromStores:
		others = slices.Concat(c.Stores, c.schedulers())
	}
	return onLinks(others, (*process.Link).Hold), onLinks(others, (*process.Link).Heal)
}

// onLinks returns a function that changes the links of both directions between a role and others.
func onLinks(others []*process.Role, change func(*process.Link)) func(*process.Role) error {
	return func(r *process.Role) error {
		for _, other := range others {
			for _, link := range slices.Concat(r.LinksFrom(other), other.LinksFrom(r)) {
				change(link)
			}
		}
		return nil
	}
}
