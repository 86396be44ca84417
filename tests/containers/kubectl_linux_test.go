package containers

import (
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
}

func (k *kubernetes) object(name string) *object {
	require.NotNil(k.t, k.objects[name], name)
	return k.objects[name]
}

// commandsOf returns the first block of commands in a section of the manual.
func (k *kubernetes) commandsOf(heading string) string {
	m := regexp.MustCompile("(?s)\n## " + heading + "\n.*?```sh\n(.*?)```").FindStringSubmatch(readFile(k.t, repository, "docs/operate/kubernetes.md"))
	require.NotNil(k.t, m, heading)
	return m[1]
}

// shell returns a process that runs a script on the administrator's machine.
func (k *kubernetes) shell(script string) *exec.Cmd {
	c := exec.Command("sh", "-euc", script)
	c.Dir, c.Env = k.dir, []string{"PATH=" + filepath.Join(k.root, "usr/bin") + ":" + os.Getenv("PATH")}
	return c
}

// follow runs the commands of a section, and then carries out its calls of kubectl.
func (k *kubernetes) follow(heading string) {
	k.t.Helper()
	k.logf("%s", heading)
	calls := k.write(filepath.Join(k.dir, "calls"), "", 0o600)
	out, err := k.shell(`kubectl() { echo "$*" >>calls; }; ` + k.commandsOf(heading)).CombinedOutput()
	require.NoError(k.t, err, "%s", out)
	for call := range strings.Lines(readFile(k.t, calls)) {
		k.kubectl(strings.TrimSpace(call))
	}
}

func (k *kubernetes) kubectl(call string) {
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
	case is(`-n flotilla rollout status (\S+)`):
		w := k.object(m[1])
		for i := range w.Spec.Replicas {
			k.containers[podName(w, i)].awaitReady()
		}
	case is(`-n flotilla exec (\S+) -- (.+)`):
		k.containers[m[1]].awaitOutput("", strings.Fields(m[2])...)
	case is(`-n flotilla set env (\S+) (\S+)`):
		k.added[k.object(m[1]).Metadata.Name] = m[2]
		k.roll(k.object(m[1]))
	case is(`-n flotilla scale (\S+) --replicas (\d)`):
		k.object(m[1]).Spec.Replicas, _ = strconv.Atoi(m[2])
		k.createPods()
	default:
		k.t.Fatalf("the test does not know kubectl %s", call)
	}
}

// apply creates objects. It replaces the pods of a workload that exists, as if its image had changed.
func (k *kubernetes) apply(objects map[string]*object) {
	for name, o := range objects {
		if k.objects[name] != nil {
			k.roll(o)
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
			}
		}
	}
	if len(plans) > 0 {
		k.startAll(plans)
	}
}

// roll replaces one pod after the other. The rest must accept writes while it is missing.
func (k *kubernetes) roll(w *object) {
	for i := w.Spec.Replicas - 1; i >= 0; i-- {
		k.containers[podName(w, i)].stop()
		k.app.write()
		k.createPods()
		k.containers[podName(w, i)].awaitReady()
	}
}
