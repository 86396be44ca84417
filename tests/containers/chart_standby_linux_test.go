package containers

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const runningStandby = "Run a standby"

// TestChartStandby upgrades the chart in each role. The source is an earlier installation in the
// same namespace, of which only the encrypted backups remain.
func TestChartStandby(t *testing.T) {
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.restrict()
		r.addValues(installing)
		r.backUpToClaim()
		recipient := regexp.MustCompile(`age1\w+`).FindString(r.run("flotilla backup keygen backup.key"))
		r.values["backup"].(fields)["recipients"] = []string{recipient}
		r.follow(installing)
		r.checkApplications()
		r.leaveDemotedSource()

		r.run("kubectl -n kv create secret generic backup-key --from-file backup.key")
		r.useNewClaim("own")
		r.addValues(runningStandby)
		standby := r.values["standby"].(fields)
		standby["url"], standby["claim"] = "", "backups"
		require.Contains(t, r.follow(installing), "flotilla standby promote")
		r.until("the load", func() bool { return strings.Contains(r.logOf("standby"), "reached ") })

		r.follow(upgrading)
		require.Contains(t, r.logOf("applications"), "because the cluster is a standby")
		r.follow("Check the backup")
		_, err := r.clientOf("shop", 8379).call(http.MethodPut, orderPath, "early")
		require.ErrorContains(t, err, "is a standby")

		_, promote, _ := strings.Cut(r.block(runningStandby, "sh"), " -- ")
		pod := r.withRole("standby")[0]
		out, err := pod.run(pod.command(append(strings.Fields(promote), "--yes", "--clock-difference=1ms")))
		require.NoError(t, err, out)
		r.checkPromoted()
	})
}

// The other site has only certificates. Its client folders trust both authorities.
func TestChartPair(t *testing.T) {
	const pairing = "Pair two releases"
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.restrict()
		r.addValues(installing)
		r.backUpToClaim()
		r.follow(installing)
		r.checkApplications()

		r.run("flotilla cert init --dir west-certs; flotilla cert add shop --role client --dir west-certs")
		r.addValues(pairing)
		r.follow(pairing)
		r.run("for user in shop admin; do cp -r west-certs/$user certs/west-$user; cp both.pem certs/west-$user/ca.pem; done")

		r.await("the other site's application", func() error {
			_, err := r.clientOf("west-shop", 8379).call(http.MethodGet, orderPath, "")
			return err
		})
		_, err := r.clientOf("west-admin", 8379).call(http.MethodGet, orderPath, "")
		require.Error(t, err)
	})
}

// leaveDemotedSource leaves only the Secrets, and a chain that ends after the demotion. The values
// then have an application that the chain lacks.
func (r *release) leaveDemotedSource() {
	r.awaitFullBackup()
	r.admin("is demoted", "standby", "demote", "--yes")
	r.values["applications"] = append(r.values["applications"].([]any), fields{"name": "late"})
	r.follow(upgrading)
	require.Contains(r.t, r.logOf("applications"), "because the cluster is demoted")

	r.run("kubectl -n kv delete pod backup-0") // a job that is stopped adds a last layer
	r.deleting = func(pod, []pod) {}
	r.follow("Uninstall the chart")
	r.run("kubectl -n kv delete pvc --selector app.kubernetes.io/name=flotilla")
	r.deleting = r.requireAlone
}

func (r *release) checkPromoted() {
	r.await("the order", func() error {
		_, err := r.clientOf("shop", 8379).call(http.MethodPut, "/v1/kv/order/2?keyspace=shop", "open")
		return err
	})
	r.requireOrder()
	out, err := r.clientOf("kube", 8380).call(http.MethodPost, "/v3/kv/range", `{"key": "Z3JlZXRpbmc="}`)
	require.NoError(r.t, err)
	require.Contains(r.t, out, "aGVsbG8=")

	r.follow(upgrading)
	require.Contains(r.t, r.logOf("applications"), "user late may now")
	r.awaitFullBackup()
}
