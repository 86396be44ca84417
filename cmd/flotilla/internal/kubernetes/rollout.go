package kubernetes

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
)

const roundPause = time.Second

// rollout is a run of flotilla kubernetes rollout.
type rollout struct {
	con      *command.Console
	api      *apiServer
	self     string        // the name of this pod
	patience time.Duration // without a deletion
	canStop  func(role, pod string) (canstop.Verdict, error)
}

// run repeats rounds until all pods are up to date and ready. It outlasts failures of Kubernetes and
// of the cluster, since both may be restarting.
func (r *rollout) run(ctx context.Context) error {
	said := ""
	for since := time.Now(); ; {
		deleted, waitsFor, err := r.round(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isForbidden(err):
			return err
		case err != nil:
			waitsFor = err.Error()
		case deleted:
			since, said = time.Now(), ""
			continue
		case waitsFor == "":
			r.con.Printf("all schedulers and stores are up to date and ready\n")
			return nil
		}

		if time.Since(since) >= r.patience {
			stalled := command.NotMet(fmt.Sprintf("the rollout has made no progress for %v: %s", r.patience, waitsFor))
			return command.Advise(stalled, "mend that pod or correct the values, and run helm upgrade again")
		}
		if waitsFor != said {
			said = waitsFor
			r.con.Printf("waiting: %s\n", waitsFor)
		}
		if err := env.Real().Sleep(ctx, roundPause); err != nil {
			return err
		}
	}
}

// round deletes at most one pod. If it deletes none and waits for nothing, the rollout is complete.
func (r *rollout) round(ctx context.Context) (deleted bool, waitsFor string, _ error) {
	next, err := r.read(ctx)
	if err != nil || len(next.candidates) == 0 {
		return false, next.waitsFor, err
	}

	var obstacles []string
	for _, p := range next.candidates {
		name, why := p.Metadata.Name, "no process runs in it"
		if !next.unchecked {
			v, err := r.canStop(p.role(), name)
			if err != nil {
				v = canstop.Verdict{Reason: err.Error()}
			}
			if !v.CanStop {
				obstacles = append(obstacles, name+" cannot stop: "+v.Reason)
				continue
			}

			why = "it can stop"
			if v.Warning != "" {
				why += "; " + v.Warning
			}
		}

		if err := r.api.deletePod(ctx, p); err != nil {
			return false, "", fmt.Errorf("delete pod %s: %w", name, err)
		}
		r.con.Printf("replacing %s: %s\n", name, why)
		return true, "", nil
	}
	return false, strings.Join(obstacles, "; "), nil
}

// read takes the pods first. A StatefulSet that was read before them could still count a pod as
// available that has been replaced since.
func (r *rollout) read(ctx context.Context) (step, error) {
	pods, err := r.api.pods(ctx)
	if err != nil {
		return step{}, err
	}

	var sets []statefulSet
	for _, role := range []string{schedulerRole, storeRole} {
		set, err := r.api.statefulSet(ctx, role)
		if err != nil {
			return step{}, err
		}
		sets = append(sets, set)
	}
	return nextStep(r.self, sets, pods), nil
}
