package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// world has three outdated pods of each role, which are ready, and the pod of this rollout.
type world struct {
	sets []statefulSet
	pods []pod
}

func newWorld() *world {
	w := new(world)
	for _, role := range []string{schedulerRole, storeRole} {
		var set statefulSet
		set.Metadata.Name, set.Spec.Replicas = role, 3
		set.Status.UpdateRevision, set.Status.AvailableReplicas = "new", 3
		w.sets = append(w.sets, set)
		for i := range 3 {
			w.add(role, fmt.Sprint(role, "-", i), 0)
		}
	}
	w.add(rolloutRole, "self", 10)
	return w
}

func (w *world) add(role, name string, created int64) {
	p := pod{Metadata: metadata{Name: name, CreationTimestamp: time.Unix(created, 0)}}
	p.Metadata.Labels = map[string]string{componentLabel: role, revisionLabel: "old"}
	p.Status.Conditions = []condition{{"Ready", "True"}}
	p.Status.ContainerStatuses = make([]containerStatus, 1)
	p.Status.ContainerStatuses[0].State.Running = &struct{}{}
	w.pods = append(w.pods, p)
}

// change applies changes to the pods whose names have a prefix.
func (w *world) change(prefix string, changes ...func(*pod)) {
	for i := range w.pods {
		for _, change := range changes {
			if strings.HasPrefix(w.pods[i].Metadata.Name, prefix) {
				change(&w.pods[i])
			}
		}
	}
}

func updated(p *pod) { p.Metadata.Labels[revisionLabel] = "new" }
func unready(p *pod) { p.Status.Conditions[0].Status = "False" }
func crashed(p *pod) { p.Status.Conditions, p.Status.ContainerStatuses[0].State.Running = nil, nil }
func deleted(p *pod) { p.Metadata.DeletionTimestamp = time.Unix(20, 0) }

func describe(s step) string {
	words := []string{map[bool]string{true: "delete", false: "check"}[s.unchecked]}
	for _, p := range s.candidates {
		words = append(words, p.Metadata.Name)
	}
	if len(s.candidates) == 0 {
		return s.waitsFor
	}
	return strings.Join(words, " ")
}

func TestNextStep(t *testing.T) {
	const schedulers = "check scheduler-2 scheduler-1 scheduler-0"
	for _, c := range []struct {
		name   string
		change func(*world)
		want   string
	}{
		{"schedulers come first", func(*world) {}, schedulers},
		{"stores follow", func(w *world) { w.change("scheduler", updated) }, "check store-2 store-1 store-0"},
		{"all are up to date", func(w *world) { w.change("", updated) }, ""},
		{"the last pod is not ready", func(w *world) { w.change("", updated); w.change("store-0", unready) }, "not ready: store-0"},
		{"the new template fails", func(w *world) { w.change("scheduler-2", updated, crashed) }, "not ready: scheduler-2"},
		{"a template that fails spares a pod that restarts", func(w *world) {
			w.change("scheduler-2", updated, crashed)
			w.change("scheduler-1", crashed)
		}, "not ready: scheduler-2"},
		{"a corrected template reaches a majority", func(w *world) {
			w.change("scheduler-2", updated, unready)
			w.change("scheduler-1", crashed)
		}, "delete scheduler-1"},
		{"a pod is missing", func(w *world) { w.pods = slices.Delete(w.pods, 0, 1) }, "not ready: scheduler-0"},
		{"an unready pod comes first", func(w *world) { w.change("scheduler-0", unready) }, "check scheduler-0"},
		{"a crashed store does not wait for the schedulers", func(w *world) {
			w.change("scheduler", updated, unready)
			w.change("store-1", crashed)
		}, "delete store-1"},
		{"a stopping pod would count for an unready one", func(w *world) {
			w.change("scheduler-2", deleted)
			w.change("scheduler-1", unready)
		}, "still stopping: scheduler-2"},
		{"a pod has just become ready", func(w *world) { w.sets[0].Status.AvailableReplicas = 2 },
			"a pod of statefulset/scheduler has not been ready for minReadySeconds"},
		{"the controller is behind", func(w *world) { w.change("", updated); w.sets[1].Metadata.Generation++ },
			"Kubernetes has not seen the change of statefulset/store"},
		{"an earlier rollout is stopping", func(w *world) { w.add(rolloutRole, "twin", 9); w.change("twin", deleted) },
			"pod twin of an earlier rollout has not ended"},
		{"a rollout of the same second", func(w *world) { w.add(rolloutRole, "other", 10) },
			"pod other of an earlier rollout has not ended"},
		{"an earlier rollout has failed", func(w *world) {
			w.add(rolloutRole, "other", 9)
			w.change("other", func(p *pod) { p.Status.Phase = "Failed" })
		}, schedulers},
		{"a later rollout waits itself", func(w *world) { w.add(rolloutRole, "other", 11) }, schedulers},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld()
			c.change(w)
			require.Equal(t, c.want, describe(nextStep("self", w.sets, w.pods)))
		})
	}
}
