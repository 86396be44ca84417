package containers

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// kubernetes stands in for kubectl and the controllers.
type kubernetes struct {
	*site
	app     *application
	objects map[string]*object
	secrets map[string]string // their source directories
	added   map[string]string // the variable that kubectl has added to a workload

	revisions map[string]int // of the template of each workload and each pod
}

func (k *kubernetes) object(name string) *object {
	require.NotNil(k.t, k.objects[name], name)
	return k.objects[name]
}

func (k *kubernetes) commandsOf(heading string) string {
	return blockOf(k.t, manifestsPage, heading, "sh")
}

// shell returns a process that runs a script on the administrator's machine.
func (k *kubernetes) shell(script string) *exec.Cmd {
	c := exec.Command("sh", "-euc", script)
	c.Dir, c.Env = k.dir, []string{"PATH=" + filepath.Join(k.root, "usr/bin") + ":" + os.Getenv("PATH"), fmt.Sprint("TIMEOUT=", patience.Seconds())}
	return c
}

// follow runs the commands of a section, and carries out its calls of kubectl.
func (k *kubernetes) follow(heading string) {
	k.t.Helper()
	k.logf("%s", heading)
	out, err := runWithKubectl(k.t, k.shell(k.commandsOf(heading)), k.kubectl)
	require.NoError(k.t, err, out)
}

func (k *kubernetes) kubectl(call string) (out string, code int) {
	var m []string
	is := func(pattern string) bool {
		m = regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(call)
		return m != nil
	}
	switch {
	case is(`apply -f (\S+)`):
		k.apply(readObjects(k.t, m[1]))
	case is(`-n flotilla create secret generic (\S+) --from-file (\S+)`):
		k.object("namespace/flotilla")
		k.secrets[m[1]] = filepath.Join(k.dir, m[2])
	case is(`-n flotilla rollout status (deployment/\S+)`): // kubectl rejects it for the strategy OnDelete
		w := k.object(m[1])
		for i := range w.Spec.Replicas {
			k.containers[podName(w, i)].awaitReady()
		}
	case is(`-n flotilla get (statefulset/\S+) -o jsonpath=(.+)`):
		w := k.object(m[1])
		revision := k.revisions[w.Metadata.Name]
		return statefulSetFields(m[2], w.Spec.UpdateStrategy.Type, revision, revision, w.Spec.Replicas, w.Spec.Replicas), 0
	case is(`-n flotilla get pod/(\S+) --ignore-not-found -o jsonpath=(.+)`):
		c := k.containers[m[1]]
		_, err := c.run(c.command(c.ready))
		return podState{revision: k.revisions[c.name], running: c.running(), ready: err == nil}.fields(m[2]), 0
	case is(`-n flotilla delete pod/(\S+) --wait=false`):
		k.replace(m[1])
	case is(`-n flotilla exec (\S+) -- (.+ can-stop .+)`):
		c := k.containers[m[1]]
		check := c.command(strings.Fields(m[2]))
		out, _ = c.run(check) // the caller gets the exit code
		return out, check.ProcessState.ExitCode()
	case is(`-n flotilla exec (\S+) -- (.+)`):
		k.containers[m[1]].awaitOutput("", strings.Fields(m[2])...)
	case is(`-n flotilla set env (\S+) (\S+)`):
		k.added[k.object(m[1]).Metadata.Name] = m[2]
		k.update(k.object(m[1]))
	case is(`-n flotilla scale (\S+) --replicas (\d)`):
		k.object(m[1]).Spec.Replicas, _ = strconv.Atoi(m[2])
		k.createPods()
	default:
		k.t.Fatalf("the test does not know kubectl %s", call)
	}
	return "", 0
}

// apply creates objects. It updates a workload that exists, as if its image had changed.
func (k *kubernetes) apply(objects map[string]*object) {
	for name, o := range objects {
		if k.objects[name] != nil {
			k.update(o)
		}
	}
	maps.Copy(k.objects, objects)
	k.createPods()
}

// createPods starts the pods that are missing.
func (k *kubernetes) createPods() {
	var plans []plan
	for name, w := range k.objects {
		require.True(k.t, w.Kind != "StatefulSet" || w.Spec.PodManagementPolicy == "Parallel", "%s would wait for its first pod forever", name)
		for i := range w.Spec.Replicas {
			if c := k.containers[podName(w, i)]; c == nil || c.removed {
				plans = append(plans, k.podPlan(w, i))
				k.revisions[podName(w, i)] = k.revisions[w.Metadata.Name]
			}
		}
	}
	if len(plans) > 0 {
		k.startAll(plans)
	}
}

// update gives a workload a new template. Only a Deployment replaces its pods by itself.
func (k *kubernetes) update(w *object) {
	switch w.Kind {
	case "StatefulSet":
		k.revisions[w.Metadata.Name]++
	case "Deployment":
		for i := range w.Spec.Replicas {
			k.replace(podName(w, i))
			k.containers[podName(w, i)].awaitReady()
		}
	}
}

// replace deletes a pod, and creates it again. The rest must accept writes while it is missing.
func (k *kubernetes) replace(pod string) {
	k.containers[pod].stop()
	k.app.write()
	k.createPods()
}
