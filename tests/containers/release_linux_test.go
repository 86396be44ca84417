package containers

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// commandPatience limits a command that waits for a whole rollout.
const commandPatience = 5 * time.Minute

const presentImage = "localhost/flotilla:dev"

// release is a user with helm and kubectl, who follows docs/run/kubernetes.md.
type release struct {
	*kubelet
	values   fields
	replaced []string // the schedulers and stores that were deleted, in order
	issue    func()   // stands in for cert-manager, if set
}

// threeZones has the zone of each node. A fourth store has a node, but the first three must avoid
// sharing zone a. No store may use the node without a zone.
var threeZones = []string{"a", "a", "b", "c", ""}

// withKubernetes runs a test beside a control plane that has only nodes, one for each entry of zones.
func withKubernetes(t *testing.T, namespace string, zones []string, test func(*release)) {
	needPrograms(t, "helm", "kubectl", "etcd", "etcdctl", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "curl")
	isolated(t, func(s *site) {
		r := &release{kubelet: &kubelet{nodes: newNodes(startControlPlane(s)), namespace: namespace, pods: map[string]*running{}}}
		r.deleting = r.requireAlone
		for i, zone := range zones {
			r.addNode(fmt.Sprint("node-", i), zone)
		}

		// The test's pods have their addresses at once, so a rollout need not wait for DNS caches.
		r.values = fields{"image": presentImage, "minReadySeconds": 1}

		deploy, err := filepath.Abs(filepath.Join(repository, "deploy"))
		require.NoError(t, err)
		require.NoError(t, os.Symlink(deploy, filepath.Join(s.dir, "deploy")))
		test(r)
	})
}

func (r *release) block(heading, language string) string {
	return blockOf(r.t, chartPage, heading, language)
}

// addValues takes over the values of a section.
func (r *release) addValues(heading string) {
	require.NoError(r.t, yaml.Unmarshal([]byte(r.block(heading, "yaml")), &r.values))
}

func (r *release) shell(script string) *exec.Cmd {
	values, err := yaml.Marshal(r.values)
	require.NoError(r.t, err)
	r.write(filepath.Join(r.dir, "kv.yaml"), string(values), 0o600)

	c := exec.Command("sh", "-euc", script)
	c.Dir = r.dir
	c.Env = []string{"PATH=" + filepath.Join(r.root, "usr/bin") + ":" + os.Getenv("PATH"), "HOME=" + r.dir, "KUBECONFIG=" + r.kubeconfig()}
	return c
}

// try runs a script while the kubelet works.
func (r *release) try(script string) (string, error) {
	r.t.Helper()
	var out strings.Builder
	c := r.shell(script)
	c.Stdout, c.Stderr = &out, &out
	require.NoError(r.t, c.Start())
	done := make(chan error, 1)
	go func() { done <- c.Wait() }()

	r.until(script, func() bool { return len(done) > 0 })
	return out.String(), <-done
}

func (r *release) run(script string) string {
	r.t.Helper()
	out, err := r.try(script)
	require.NoError(r.t, err, "%s: %s", script, out)
	return out
}

// follow runs the first commands of a section.
func (r *release) follow(heading string) string {
	r.t.Helper()
	r.logf("%s", heading)
	return r.run(r.block(heading, "sh"))
}

// until lets the kubelet work until a condition holds.
func (r *release) until(what string, holds func() bool) {
	r.t.Helper()
	r.awaitWithin(commandPatience, what, func() error {
		if r.issue != nil {
			r.issue()
		}
		r.sync()
		if !holds() {
			return errors.New("still waiting")
		}
		return nil
	})
}

// admin repeats a command of flotilla in a scheduler's pod until it prints the wanted text.
func (r *release) admin(wanted string, args ...string) string {
	r.t.Helper()
	var out string
	r.await(strings.Join(args, " "), func() (err error) {
		r.sync()
		c := r.containers["scheduler-0"]
		if out, err = c.run(c.command(append([]string{"flotilla"}, args...))); err != nil || !strings.Contains(out, wanted) {
			return errors.New("want " + wanted + ", got " + out)
		}
		return nil
	})
	return out
}

// logOf returns what the only pod of a role has printed.
func (r *release) logOf(role string) string {
	r.until("one pod of "+role, func() bool { return len(r.withRole(role)) == 1 })
	return readFile(r.t, r.withRole(role)[0].logPath())
}

// lose kills the process of a pod, which Kubernetes goes on taking for ready.
func (r *release) lose(name string) *container {
	for _, p := range r.pods {
		p.unreported = p.unreported || p.name == name
	}
	r.containers[name].kill()
	return r.containers[name]
}

// restrict makes the API server reject pods that do not meet the strictest security standard.
func (r *release) restrict() {
	r.run("kubectl label namespace " + r.namespace + " pod-security.kubernetes.io/enforce=restricted")
}

// requireAlone fails if a scheduler or a store is deleted while another of its role does not work.
func (r *release) requireAlone(p pod, all []pod) {
	if p.role() != "scheduler" && p.role() != "store" {
		return
	}
	r.logf("%s is deleted", p.Metadata.Name)
	r.replaced = append(r.replaced, p.Metadata.Name)

	working := 0
	for _, other := range all {
		c := r.pods[other.Metadata.UID]
		if other.role() == p.role() && other.Metadata.DeletionTimestamp == "" && c != nil && c.isReady && c.running() {
			working++
		}
	}
	require.GreaterOrEqual(r.t, working, 2, "%s is deleted, although its role needs it", p.Metadata.Name)
}

// requireZones compares the zones of the schedulers and of the stores with a list.
func (r *release) requireZones(want ...string) {
	for _, role := range []string{"scheduler", "store"} {
		var zones []string
		for _, p := range r.withRole(role) {
			zones = append(zones, r.zones[p.Spec.NodeName])
		}
		require.ElementsMatch(r.t, want, zones, role)
	}
}

// servicePorts returns the ports of the service gateway.
func (r *release) servicePorts() (ports []int) {
	var service object
	require.True(r.t, r.call(http.MethodGet, r.path("services/gateway"), nil, &service))
	for _, p := range service.Spec.Ports {
		ports = append(ports, p.Port)
	}
	return ports
}
