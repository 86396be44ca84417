package kubernetes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// step is what a rollout may do next. The zero value means that the rollout is complete.
type step struct {
	candidates []pod // delete the first that can stop
	unchecked  bool  // no process runs in the candidates, so they need no check
	waitsFor   string
}

func (s step) isComplete() bool { return len(s.candidates) == 0 && s.waitsFor == "" }

// progress sorts the pods of a StatefulSet, each list from the highest number to the lowest.
type progress struct {
	set                     statefulSet
	stopped, unready, ready []pod    // the outdated ones
	leaving                 []string // Kubernetes is deleting them
	coming                  []string // they are missing, or up to date and not ready
	unproven                bool     // no process runs in a pod that is up to date
}

// nextStep decides for the pod named self. It completes the StatefulSets in their order.
func nextStep(self string, sets []statefulSet, pods []pod) step {
	if other := earlierRollout(self, pods); other != "" {
		return step{waitsFor: "pod " + other + " of an earlier rollout has not ended"}
	}

	var all []progress
	for _, set := range sets {
		if set.Status.ObservedGeneration != set.Metadata.Generation {
			return step{waitsFor: "Kubernetes has not seen the change of statefulset/" + set.Metadata.Name}
		}
		all = append(all, progressOf(set, pods))
	}

	// A corrected template must reach a pod that keeps crashing, whatever else is unready. But a
	// template that fails must not reach a second pod, which would have started again with its old one.
	for _, p := range all {
		if len(p.stopped) > 0 && !p.unproven {
			return step{candidates: p.stopped, unchecked: true}
		}
	}

	for _, p := range all {
		if s := p.next(); !s.isComplete() {
			return s
		}
	}
	return step{}
}

// earlierRollout returns a pod of another rollout that was created before self and may still act. A
// pod that is being deleted counts, because its process runs until the kubelet has stopped it.
func earlierRollout(self string, pods []pod) string {
	rollouts := slices.DeleteFunc(slices.Clone(pods), func(p pod) bool { return p.role() != rolloutRole || p.hasEnded() })
	slices.SortFunc(rollouts, func(a, b pod) int {
		return cmp.Or(a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp), cmp.Compare(a.Metadata.Name, b.Metadata.Name))
	})
	if len(rollouts) == 0 || rollouts[0].Metadata.Name == self {
		return ""
	}
	return rollouts[0].Metadata.Name
}

func progressOf(set statefulSet, pods []pod) progress {
	p := progress{set: set}
	for ordinal := set.Spec.Replicas - 1; ordinal >= 0; ordinal-- {
		name := fmt.Sprint(set.Metadata.Name, "-", ordinal)
		i := slices.IndexFunc(pods, func(p pod) bool { return p.Metadata.Name == name })
		if i < 0 {
			p.coming = append(p.coming, name)
			continue
		}

		switch pod := pods[i]; {
		case pod.isDeleted():
			p.leaving = append(p.leaving, name)
		case pod.Metadata.Labels[revisionLabel] == set.Status.UpdateRevision:
			if !pod.isReady() {
				p.coming = append(p.coming, name)
				p.unproven = p.unproven || !pod.hasProcess()
			}
		case pod.isReady():
			p.ready = append(p.ready, pod)
		case pod.hasProcess():
			p.unready = append(p.unready, pod)
		default:
			p.stopped = append(p.stopped, pod)
		}
	}
	return p
}

func (p progress) next() step {
	switch {
	case len(p.leaving) > 0:
		return step{waitsFor: "still stopping: " + strings.Join(p.leaving, ", ")}
	case len(p.unready) > 0:
		return step{candidates: p.unready}
	case len(p.coming) > 0:
		return step{waitsFor: "not ready: " + strings.Join(p.coming, ", ")}
	case len(p.ready) > 0 && p.set.Status.AvailableReplicas < p.set.Spec.Replicas:
		return step{waitsFor: "a pod of statefulset/" + p.set.Metadata.Name + " has not been ready for minReadySeconds"}
	}
	return step{candidates: p.ready}
}
