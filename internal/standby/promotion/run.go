package promotion

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
)

// followerPatience is how long a run without a URL waits for a follower that is applying layers.
const followerPatience = 10 * time.Second

// Run is one run of the command.
type Run struct {
	o     Options
	proof proof // only for a planned run
	noted map[string]bool

	goal   keyspace.Position // the moment that the operator has confirmed
	behind string            // why the backups may have later changes than goal, or ""

	calledOff, begun, acquired, sealed, restarted bool

	begunAt time.Duration // as View.Elapsed
}

// New returns a run that has done nothing yet.
func New(o Options) *Run { return &Run{o: o, noted: make(map[string]bool)} }

// Begun reports whether the run may have stopped the follower.
func (r *Run) Begun() bool { return r.begun }

// NeedsBackups reports whether the next View must have a new look at the URL, if the run has one.
// Otherwise the last look will do.
func (r *Run) NeedsBackups() bool { return r.o.Planned || !r.begun }

// Next returns the next step. An error ends the run, and so do Open and Done.
func (r *Run) Next(v View) (Step, error) {
	state := &v.Standby
	if err := r.checkRole(&v); err != nil || state.Role == keyspace.Serving {
		return Step{Action: Done, Goal: state.Reached}, err
	}

	if !r.begun && !r.calledOff && state.Role == keyspace.Promoting && !state.Sealed {
		r.calledOff = true // the follower may have later layers by now
		return Step{Action: CallOff}, nil
	}
	if r.begun {
		return r.finish(&v)
	}
	return r.prepare(&v)
}

func (r *Run) checkRole(v *View) error {
	switch state := &v.Standby; {
	case state.Role == keyspace.Demoted:
		return refuse("flotilla standby resume, if no other cluster has taken its place", "the cluster is demoted, and is no standby")
	case state.Role == keyspace.Serving && !state.Reached.IsSet():
		return refuse("--client-dir with the standby's administrator", "the cluster is serving applications, and is no standby")
	case state.Role == keyspace.Serving && state.Rehearsal && !r.o.Rehearsal:
		return refuse("flotilla standby demote and flotilla standby reload first", "the cluster is in a rehearsal, whose writes must not stay")
	case state.Role == keyspace.Serving && !state.Rehearsal && r.o.Rehearsal:
		return refuse("--client-dir with the standby's administrator", "the cluster was promoted, and is serving applications")
	case state.Role == keyspace.Serving:
		return nil
	case !state.Reached.IsSet():
		return refuse("again when flotilla status shows that the load has ended", "the standby has not loaded a backup yet")
	case r.begun && state.Role != keyspace.Promoting:
		return refuse("flotilla status, and the same command again", "another command has called the promotion off")
	case r.acquired && !v.InCharge:
		return standby.ErrSuperseded
	}
	return nil
}

// prepare finds the moment at which to promote, and rejects what cannot succeed. It changes nothing.
func (r *Run) prepare(v *View) (Step, error) {
	if v.Backups == nil && v.Standby.Next.IsSet() {
		if err := checkFollower(v); err != nil {
			return Step{}, err
		}
	}

	goal := v.position()
	if v.Backups != nil && !v.Standby.Sealed && v.Backups.End.At > goal.At {
		goal = v.Backups.End
	}
	if r.o.Planned {
		if proven, err := r.proof.check(v, &r.o, goal); !proven {
			return r.waitForLayer(), err
		}
	}

	// The operator may take long over the question, so everything is checked again afterwards.
	if _, err := r.clockWait(v, goal, 0); err != nil {
		return Step{}, err
	}
	if r.goal.IsSet() && goal.Cluster == r.goal.Cluster && goal.At >= r.goal.At {
		r.goal, r.begun, r.begunAt = goal, true, v.Elapsed
		return Step{Action: Begin, Goal: goal}, nil
	}

	if !r.o.Planned {
		behind, known := whyBehind(v, goal)
		if !known {
			return Step{Action: Wait}, nil
		}
		r.behind = behind
	}
	return r.ask(v, goal), nil
}

func (r *Run) ask(v *View, goal keyspace.Position) Step {
	r.goal = goal
	return Step{Action: Ask, Goal: goal, Warnings: r.warnings(v)}
}

func (r *Run) warnings(v *View) (all []string) {
	if r.behind != "" {
		all = append(all, r.behind)
	}
	if r.o.AllowFuture && r.goal.At > v.Timestamp {
		all = append(all, "the source's clock is ahead, so new fencing tokens may be lower than those that the source has given out")
	}
	return all
}

// whyBehind says why the backups may have later changes than a position, or returns "". The answer is
// not known until the follower has had a moment to look.
func whyBehind(v *View, goal keyspace.Position) (why string, known bool) {
	const withURL = "; with the URL, this command applies them first"
	switch f := &v.Follower; {
	case v.Standby.Sealed && !v.newest().lastWriteIn(goal):
		return "the backups have later layers, but an earlier promotion has begun to change the keys; " +
			"to get those layers, run flotilla standby reload first", true
	case v.Backups != nil && v.Backups.Obstacle != "":
		return "the backups have later changes, but " + v.Backups.Obstacle, true
	case v.Backups != nil, v.Standby.Sealed && f.Newest.At != 0:
		return "", true
	case v.Standby.Sealed:
		return "the backups may have later layers, which only flotilla standby reload can apply after the earlier promotion", true
	case f.Current != nil && *f.Current < v.Elapsed:
		return "", true
	case f.Silent > standby.TakeoverAfter:
		return "the backups may have later layers, because the follower is not running" + withURL, true
	case f.Problem != "":
		return "the backups may have later changes, because the follower reports this: " + f.Problem, true
	}
	return "the backups have later layers, which the follower is still applying" + withURL, v.Elapsed > followerPatience
}

// checkFollower fails unless a follower is finishing the open step.
func checkFollower(v *View) error {
	const advice = "the same command with the URL of the backups, or when the follower has finished that layer"
	switch f := &v.Follower; {
	case v.Standby.Follower == 0 || f.Silent > standby.TakeoverAfter:
		return refuse(advice, "the standby has only a part of a layer, and its follower is not running")
	case f.Problem != "":
		return refuse(advice, "the standby has only a part of a layer, and its follower reports this: %s", f.Problem)
	}
	return nil
}

// finish takes the steps after Begin.
func (r *Run) finish(v *View) (Step, error) {
	state := &v.Standby
	switch {
	case v.Backups == nil && state.Next.IsSet():
		if v.Elapsed-r.begunAt > 3*standby.TakeoverAfter { // until then, the follower may restart or be replaced
			return Step{Action: Wait}, checkFollower(v)
		}
		return Step{Action: Wait}, nil
	case !r.acquired:
		r.acquired = true
		return Step{Action: Acquire}, nil
	case state.Next.IsSet(), state.Reached.At < r.goal.At && v.Backups != nil && !state.Sealed && v.Backups.End.At > state.Reached.At:
		return Step{Action: Apply}, nil
	}

	if r.o.Planned {
		if proven, err := r.proof.check(v, &r.o, state.Reached); !proven {
			return r.waitForLayer(), err
		}
	} else if state.Reached.At < r.goal.At { // a file has turned out to be damaged, or has vanished
		r.behind, _ = whyBehind(v, state.Reached)
		return r.ask(v, state.Reached), nil
	}

	r.goal = state.Reached
	wait, err := r.clockWait(v, r.goal, v.Elapsed-r.begunAt)
	switch {
	case err != nil:
		return Step{}, err
	case !r.sealed:
		r.sealed = true
		return Step{Action: Seal, Goal: r.goal}, nil
	case wait > time.Second:
		return r.wait("clock", fmt.Sprintf("waiting %v for the difference between the clocks of the two clusters", wait.Round(time.Second))), nil
	case wait > 0:
		return Step{Action: Wait}, nil
	case !r.restarted:
		r.restarted = true
		return Step{Action: Restart, Goal: r.goal, Ahead: r.ahead(v)}, nil
	}
	return Step{Action: Open, Goal: r.goal, Warnings: r.warnings(v)}, nil
}

func (r *Run) waitForLayer() Step {
	return r.wait("layer", "waiting for the next layer of the demoted source")
}

// wait tells the operator once about each reason.
func (r *Run) wait(reason, note string) Step {
	if r.noted[reason] {
		return Step{Action: Wait}
	}
	r.noted[reason] = true
	return Step{Action: Wait, Note: note}
}
