package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	releasedCommit = "ad0e5b8"
	releasedImage  = "localhost/flotilla:0.6.0"

	// releasedVariable names the binary of that release. Without it, the test builds one.
	releasedVariable = "FLOTILLA_RELEASED_BIN"
)

// unpackRelease returns a directory with some paths of the released source, or with all.
func unpackRelease(t *testing.T, paths ...string) string {
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	for _, c := range []*exec.Cmd{
		exec.Command("git", append([]string{"-C", repository, "archive", "-o", archive, releasedCommit}, paths...)...),
		exec.Command("tar", "-xf", archive, "-C", dir),
	} {
		out, err := c.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return dir
}

// buildRelease returns the released binary. The first call must be outside the test's network,
// because it may download modules. The process with that network then finds the same file.
func buildRelease(t *testing.T) string {
	needPrograms(t, "git")
	if binary := os.Getenv(releasedVariable); binary != "" {
		return binary
	}

	binary := filepath.Join(filepath.Dir(os.Getenv("FLOTILLA_BIN")), "flotilla-"+releasedCommit)
	if os.Getenv(isolatedVariable) == "" {
		out, err := exec.Command("go", "-C", unpackRelease(t), "build", "-trimpath", "-ldflags=-s -w", "-o", binary, "./cmd/flotilla").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return binary
}

// addReleasedImage lets pods with releasedImage run a binary, and returns the directory of its copy.
func (r *release) addReleasedImage(binary string) string {
	dir := filepath.Dir(r.write(filepath.Join(r.dir, "released/flotilla"), readFile(r.t, binary), 0o755))
	r.programs = map[string]string{releasedImage: dir}
	return dir
}

// TestChartUpgradesTheRelease begins with the chart and the image of the last release, in only two zones.
func TestChartUpgradesTheRelease(t *testing.T) {
	binary := buildRelease(t)

	withKubernetes(t, "kv", []string{"a", "a", "b"}, func(r *release) {
		r.addReleasedImage(binary)
		r.values["image"] = releasedImage
		r.follow("Create the certificates")
		r.backUpToClaim()

		present := r.useChart(filepath.Join(unpackRelease(t, "deploy/helm"), "deploy"))
		r.installShop()
		r.awaitFullBackup()
		claims, chains := r.claims(), r.chainsIn("backups")

		// The new chart must also work with the old image, and without its own defaults.
		r.useChart(present)
		r.run("helm upgrade flotilla deploy/helm -n kv --reuse-values --wait --wait-for-jobs --timeout 10m")
		r.restartStoreBesideForeignZone()
		r.requireZones("a", "a", "b")

		r.replaced, r.values["image"] = nil, presentImage
		stop := r.startLoad(r.clientOf("shop", 8379), "shop")
		r.follow(upgrading)
		require.Empty(t, stop())
		require.Len(t, r.replaced, 6)

		require.Equal(t, claims, r.claims())
		r.requireOrder()
		r.checkBackup()
		require.Equal(t, chains, r.chainsIn("backups"), "the backup must continue its chain")

		r.useNewClaim("larger")
		r.follow(upgrading)
		r.awaitFullBackup()
	})
}

// useChart lets the manual's commands find another directory deploy, and returns the earlier one.
func (r *release) useChart(deploy string) string {
	link := filepath.Join(r.dir, "deploy")
	earlier, err := os.Readlink(link)
	require.NoError(r.t, err)
	require.NoError(r.t, os.Remove(link))
	require.NoError(r.t, os.Symlink(deploy, link))
	return earlier
}

// restartStoreBesideForeignZone adds a zone that no pod may use, and restarts a store in the zone that
// has two. A strict spread over the zones would keep that store from its volume.
func (r *release) restartStoreBesideForeignZone() {
	r.addNode("foreign", "c", fields{"key": "gpu", "effect": "NoSchedule"})
	stores := r.withRole("store")
	old := stores[slices.IndexFunc(stores, func(p *running) bool { return r.zones[p.Spec.NodeName] == "a" })]
	r.run("kubectl -n kv delete pod " + old.name)

	r.until(old.name+" is back", func() bool {
		return slices.ContainsFunc(r.withRole("store"), func(p *running) bool { return p != old && p.name == old.name && p.isReady })
	})
}
