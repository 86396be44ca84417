package containers

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const backupClaim = `{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": %q},
	"spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}`

func (r *release) backUpToClaim() {
	r.run("kubectl -n kv create secret generic s3 --from-literal AWS_REGION=eu-west-1")
	r.values["backup"] = fields{"envSecret": "s3"}
	r.useNewClaim("backups")
}

func (r *release) useNewClaim(name string) {
	r.run("echo '" + fmt.Sprintf(backupClaim, name) + "' | kubectl -n kv create -f -")
	r.values["backup"].(fields)["claim"] = name
}

// chainsIn returns the ids of the complete backups in a claim.
func (r *release) chainsIn(name string) (ids []string) {
	var c claim
	require.True(r.t, r.call(http.MethodGet, r.path("persistentvolumeclaims/"+name), nil, &c))
	manifests, err := filepath.Glob(filepath.Join(r.dir, "volumes", c.Metadata.UID, "*", "manifest"))
	require.NoError(r.t, err)
	for _, path := range manifests {
		ids = append(ids, filepath.Base(filepath.Dir(path)))
	}
	return ids
}

// awaitFullBackup waits for a backup in the claim that the values name.
func (r *release) awaitFullBackup() {
	name := r.values["backup"].(fields)["claim"].(string)
	r.until("a complete backup in "+name, func() bool { return len(r.chainsIn(name)) > 0 })
}

// awaitLayer writes a key, and waits until the backup has copied changes.
func (r *release) awaitLayer() {
	before := len(r.logOf("backup"))
	_, err := r.clientOf("shop", 8379).call(http.MethodPut, "/v1/kv/latest?keyspace=shop", "yes")
	require.NoError(r.t, err)
	layer := regexp.MustCompile(`added layer .*: [1-9]\S* change`)
	r.until("a layer with changes", func() bool { return layer.MatchString(r.logOf("backup")[before:]) })
}

// checkBackup waits until the backup, which has outlasted a rollout, copies changes. It then runs the nightly check.
func (r *release) checkBackup() {
	r.awaitLayer()
	r.follow("Check the backup")
	require.Contains(r.t, r.logOf("backup-check"), "is intact")
	r.admin("the last check of /backups passed", "status", "--check")
}

// TestChartRestores runs all kinds of pods with a user that the platform assigns.
func TestChartRestores(t *testing.T) {
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.restrict()
		r.assignedUser, r.values["fixedUser"] = 1000680000, false
		r.addValues(installing)
		r.backUpToClaim()
		recipient := regexp.MustCompile(`age1\w+`).FindString(r.run("flotilla backup keygen backup.key"))
		r.values["backup"].(fields)["recipients"] = []string{recipient}

		r.follow(installing)
		r.checkApplications()
		r.admin("", "config", "set", "gc.life-time=5h")
		r.loseClusterAfterBackup()

		r.useNewClaim("later")
		restore := strings.Replace(r.block("Restore a backup", "yaml"), "url: s3://my-bucket/kv", "claim: complete", 1)
		r.write(filepath.Join(r.dir, "restore.yaml"), restore, 0o600)
		r.restoreAfterWrongKey()
		require.Contains(t, r.logOf("restore"), "the cluster matches it")
		require.Empty(t, r.withRole("applications"))
		r.checkRestored()

		// A second restore must not take back what has been written since.
		_, err := r.clientOf("shop", 8379).call(http.MethodPut, orderPath, "shipped")
		require.NoError(t, err)
		r.run("helm upgrade flotilla deploy/helm -n kv -f kv.yaml -f restore.yaml")
		r.until("the rejected restore", func() bool {
			return slices.ContainsFunc(r.withRole("restore"), func(p *running) bool {
				return strings.Contains(readFile(t, p.logPath()), "is not empty")
			})
		})

		r.follow(upgrading)
		require.Contains(t, r.logOf("applications"), "user kube may already")
		out, err := r.clientOf("shop", 8379).call(http.MethodGet, orderPath, "")
		require.NoError(t, err)
		require.Equal(t, "shipped", out)
		r.checkBackup()
	})
}

// loseClusterAfterBackup leaves only the Secrets and a backup of the whole cluster.
func (r *release) loseClusterAfterBackup() {
	// A backup that begins now has all keys and settings.
	r.useNewClaim("complete")
	r.follow(upgrading)
	r.awaitFullBackup()

	r.deleting = func(pod, []pod) {}
	r.follow("Uninstall the chart")
	r.run("kubectl -n kv delete pvc --selector app.kubernetes.io/name=flotilla")
	r.deleting = r.requireAlone
}

// restoreAfterWrongKey shows that Helm reports a failed restore, and that an upgrade repeats it.
func (r *release) restoreAfterWrongKey() {
	install := r.block("Restore a backup", "sh")
	r.run("flotilla backup keygen wrong.key && kubectl -n kv create secret generic backup-key --from-file backup.key=wrong.key")
	out, err := r.try(install)
	require.Error(r.t, err)
	require.Contains(r.t, out, "restore-")

	r.run("kubectl -n kv delete secret backup-key && kubectl -n kv create secret generic backup-key --from-file backup.key")
	require.Contains(r.t, r.run(strings.Replace(install, "install", "upgrade", 1)), "upgrade without the value restore")
}

func (r *release) checkRestored() {
	r.requireOrder()
	r.admin("5h", "config", "show")

	_, err := r.clientOf("reports", 8379).call(http.MethodPut, orderPath, "free")
	require.ErrorContains(r.t, err, "403")

	// The gateways open a port soon after the restore has recorded it.
	r.await("the key of etcd's API", func() error {
		out, err := r.clientOf("kube", 8380).call(http.MethodPost, "/v3/kv/range", `{"key": "Z3JlZXRpbmc="}`)
		require.True(r.t, err != nil || strings.Contains(out, "aGVsbG8="), out)
		return err
	})
}
