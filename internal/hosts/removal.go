package hosts

import (
	"fmt"
	"slices"
)

// RemovedLabel marks a leaving store whose record the scheduler drops as soon as it is removed.
const RemovedLabel = "host-removed"

// SafeSchedulers is the smallest number of schedulers that survives the loss of one.
const SafeSchedulers = 3

// Action is a kind of step.
type Action int

// The actions of a removal.
const (
	Blocked         Action = iota // wait for Step.Reason to pass, or give up
	RemoveStore                   // mark the store Step.ID as leaving
	RemoveScheduler               // remove the member Step.ID
	Drain                         // wait for the replicas of the store Step.ID
	AwaitStore                    // only lost stores remain, and no other can take their replicas
	Done
)

// Step is what a removal must do next.
type Step struct {
	Action         Action
	ID             uint64
	Reason, Advice string
}

// Removal is the input of the decision.
type Removal struct {
	Cluster Cluster
	Host    *Host
	Force   bool // accept too few schedulers or gateways, but never the loss of a majority

	Replicas        int  // of each region
	WithoutMajority int  // regions
	Starting        bool // the leading scheduler still waits for reports
}

// Next returns the next step.
func (r *Removal) Next() Step {
	if reason, advice := r.obstacle(); reason != "" {
		return Step{Action: Blocked, Reason: reason, Advice: advice}
	}

	stores := r.Host.PresentStores()
	for _, s := range stores {
		if !s.Leaving {
			return Step{Action: RemoveStore, ID: s.ID}
		}
	}
	for _, s := range r.Host.Schedulers {
		if s.State != Up {
			return Step{Action: RemoveScheduler, ID: s.ID}
		}
	}
	for _, s := range stores {
		if s.Replicas == 0 || r.otherStores() >= r.Replicas {
			return Step{Action: Drain, ID: s.ID}
		}
	}

	switch {
	case len(r.Host.Schedulers) > 0:
		return Step{Action: RemoveScheduler, ID: r.Host.Schedulers[0].ID}
	case len(stores) > 0:
		return Step{Action: AwaitStore}
	}
	return Step{Action: Done}
}

// obstacle says why the other hosts cannot take over, or returns "".
func (r *Removal) obstacle() (reason, advice string) {
	replace := "start its successor first: flotilla init DIR --hosts NEW --replace " + r.Host.Name
	stores := r.Host.PresentStores()
	storeRuns := slices.ContainsFunc(stores, func(s Store) bool { return s.State == Up && !s.Staged })

	isUp := func(s Scheduler) bool { return s.State == Up }
	voters := r.RemainingSchedulers()
	up, ownUp := len(filter(voters, isUp)), len(filter(r.Host.Schedulers, isUp))

	switch {
	case len(stores) > 0 && r.Starting:
		return "the scheduler has just begun to lead, and waits for reports", "flotilla status"
	case len(stores) > 0 && r.WithoutMajority > 0:
		return "some regions have no majority, and may need its replicas",
			"start the stores that are down, or see flotilla recover --help"
	case len(voters) == 0:
		return "no other host has a scheduler", replace
	case ownUp > 0 && 2*up <= len(voters):
		return fmt.Sprintf("only %d of the %d other schedulers would be up, which is no majority", up, len(voters)),
			"start or remove the hosts that are down first"
	case storeRuns && r.otherStores() < r.Replicas:
		return fmt.Sprintf("its store runs, and the other hosts have only %d of the %d stores that its replicas need",
			r.otherStores(), r.Replicas), replace
	case r.Force:
		return "", ""
	case ownUp > 0 && len(voters) < SafeSchedulers:
		return "fewer than 3 schedulers would remain, so the loss of one would stop the cluster",
			replace + "; or add --force"
	case ownUp > 0 && !r.Host.isLeaving() && len(voters)-r.leavingSchedulers() < SafeSchedulers:
		// Without this, both removals would drain their stores, and the later one would then stop.
		return "another host is being removed, after which fewer than 3 schedulers would remain",
			"wait for that removal, and " + replace + "; or add --force"
	}
	return r.Cluster.CheckGateways(r.Host).Reason, "start a gateway on another host, or add --force"
}

// RemainingSchedulers returns the voters on the other hosts.
func (r *Removal) RemainingSchedulers() []Scheduler {
	return filter(r.Cluster.without(r.Host).Schedulers, func(s Scheduler) bool { return s.State != Joining })
}

// isLeaving reports whether the removal of a host has begun.
func (h *Host) isLeaving() bool {
	return len(h.Stores) > 0 && !slices.ContainsFunc(h.PresentStores(), func(s Store) bool { return !s.Leaving })
}

// leavingSchedulers counts the voters on the other hosts whose stores are being drained.
func (r *Removal) leavingSchedulers() (n int) {
	for _, h := range r.Cluster {
		if h != r.Host && h.isLeaving() && len(h.PresentStores()) > 0 {
			n += len(filter(h.Schedulers, func(s Scheduler) bool { return s.State != Joining }))
		}
	}
	return n
}

// otherStores counts the stores that can hold the host's replicas.
func (r *Removal) otherStores() int {
	stays := func(s Store) bool { return s.State == Up && !s.Leaving && !s.Staged }
	return len(filter(r.Cluster.without(r.Host).Stores, stays))
}
