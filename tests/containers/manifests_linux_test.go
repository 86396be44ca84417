package containers

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// TestChartTakesOverTheManifests begins with the plain manifests and the image of 0.6.0, which was
// the last release to have such manifests.
func TestChartTakesOverTheManifests(t *testing.T) {
	binary := buildRelease(t)

	// The first write decides the kind, which the chart's settings for a new cluster must not change.
	for kind, path := range map[string]string{"raw": "/v1/kv/hello", "transactional": "/v1/kv/hello?txn=true"} {
		t.Run(kind, func(t *testing.T) {
			withKubernetes(t, "flotilla", threeZones, func(r *release) {
				r.applyManifests(binary)
				_, err := r.clientOf("client", 8379).call(http.MethodPut, path, "world")
				require.NoError(t, err)
				volumes := r.volumes()
				require.Len(t, volumes, 6)

				r.replaced = nil
				r.moveToChart(kind == "transactional")
				require.Len(t, r.replaced, 6)
				require.Equal(t, volumes, r.volumes())
				r.requireEngine("badger")
				r.admin("("+kind+") is healthy: 3 stores up", "status", "--check")

				// The client has no grant, so this also shows that permissions have stayed off.
				out, err := r.clientOf("client", 8379).call(http.MethodGet, path, "")
				require.NoError(t, err)
				require.Equal(t, "world", out)
			})
		})
	}
}

// applyManifests follows the released page of the manifests, with the released command and image.
func (r *release) applyManifests(binary string) {
	commands := r.addReleasedImage(binary)
	deploy := filepath.Join(unpackRelease(r.t, "deploy/kubernetes"), "deploy")
	page := readFile(r.t, deploy, "kubernetes/README.md")
	present := r.useChart(deploy)
	defer r.useChart(present)

	r.run(fmt.Sprintf(`sed -i 's|%s|%s|; s|minReadySeconds: 35|minReadySeconds: 1|' deploy/kubernetes/*.yaml`, presentImage, releasedImage))
	r.run("PATH=" + commands + ":$PATH\n" + blockIn(r.t, page, "Create the secrets", "sh"))
	r.run("kubectl apply -f deploy/kubernetes && kubectl -n flotilla rollout status deployment/gateway")
	r.run("deploy/kubernetes/rollout.sh scheduler && deploy/kubernetes/rollout.sh store")

	// The rollout that follows on the page needs kubectl exec, which the test's kubelet lacks.
	setJoin, _, _ := strings.Cut(blockIn(r.t, page, "Protect against a lost volume", "sh"), "deploy/kubernetes/rollout.sh")
	r.run(setJoin)
}

// moveToChart follows the manual, after a first attempt that leaves a failed release.
func (r *release) moveToChart(withApplication bool) {
	const heading = "Move from the plain Kubernetes manifests"
	require.NoError(r.t, yaml.Unmarshal([]byte(blockOf(r.t, upgradePage, heading, "yaml")), &r.values))
	r.values["image"] = presentImage
	if withApplication {
		r.values["applications"] = []fields{{"name": "shop"}}
	}

	// The Secret admin-tls is still missing.
	out, err := r.try("helm upgrade --install flotilla deploy/helm -n flotilla -f kv.yaml --take-ownership --timeout 3s")
	require.Error(r.t, err)
	require.Contains(r.t, out, "check-no-store-is-dropped")

	r.run(blockOf(r.t, upgradePage, heading, "sh"))
	for _, p := range r.withRole("scheduler") {
		require.NotContains(r.t, strings.Join(p.env, " "), "FLOTILLA_JOIN", "new schedulers could not recover the cluster")
	}
	if withApplication {
		r.admin("shop", "app", "list")
	}
}

// volumes returns the volume of each claim.
func (r *release) volumes() map[string]string {
	all := make(map[string]string)
	for _, c := range r.claims() {
		all[c.Metadata.Name] = c.Spec.VolumeName
	}
	return all
}
