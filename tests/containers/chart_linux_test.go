package containers

import (
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	installing = "Install the chart"
	upgrading  = "Upgrade, or change the values"
	orderPath  = "/v1/kv/order/1?keyspace=shop"
)

func TestChart(t *testing.T) {
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.restrict()
		r.addValues(installing)
		r.backUpToClaim()
		require.Contains(t, r.follow(installing), "kube: https://gateway.kv.svc:8380")
		require.Empty(t, r.replaced)

		require.Contains(t, r.admin("(transactional) is healthy: 3 stores up", "status", "--check"), "cluster kv, id")
		r.requireZones("a", "b", "c")
		r.admin("zone=c", "store", "list")
		r.requireEngine("pebble")
		r.checkApplications()
		r.checkRoles()

		r.upgradeUnderLoad()
		r.checkBackup()
	})
}

func TestChartMaintenance(t *testing.T) {
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.installShop()

		r.upgradeBesideLostStore()
		r.mendBrokenUpgrade()
		r.rollBackRejectedUpgrade()
		r.replaceSchedulersVolume()
		r.scale()
		r.reinstall()
	})
}

// installShop installs the chart with the application shop, and writes its order.
func (r *release) installShop() {
	r.values["applications"] = []fields{{"name": "shop"}}
	r.follow(installing)
	r.run("flotilla cert add shop --role client")
	_, err := r.clientOf("shop", 8379).call(http.MethodPut, orderPath, "paid")
	require.NoError(r.t, err)
}

func (r *release) requireOrder() {
	out, err := r.clientOf("shop", 8379).call(http.MethodGet, orderPath, "")
	require.NoError(r.t, err)
	require.Equal(r.t, "paid", out)
}

// requireEngine looks for a file that only one of the engines has.
func (r *release) requireEngine(engine string) {
	file := map[string]string{"pebble": "OPTIONS-*", "badger": "KEYREGISTRY"}[engine]
	stores := r.withRole("store")
	require.Len(r.t, stores, 3)
	for _, store := range stores {
		found, err := filepath.Glob(filepath.Join(store.mounts[0].source, "store", "*", file))
		require.NoError(r.t, err)
		require.NotEmpty(r.t, found, "%s does not use %s", store.name, engine)
	}
}

func (r *release) checkApplications() {
	t := r.t
	out, err := r.withRole("gateway")[0].run(r.shell(r.block("Connect an application", "sh")))
	require.NoError(t, err, out)
	r.run("flotilla cert add reports --role client")

	reports := r.clientOf("reports", 8379)
	out, err = reports.call(http.MethodGet, orderPath, "")
	require.NoError(t, err)
	require.Equal(t, "paid", out)
	_, err = reports.call(http.MethodPut, orderPath, "free")
	require.ErrorContains(t, err, "403")
	_, err = r.clientOf("client", 8379).call(http.MethodGet, orderPath, "")
	require.ErrorContains(t, err, "403")

	kube := r.clientOf("kube", 8380)
	out, err = kube.call(http.MethodPost, "/v3/kv/range", `{"key": "Z3JlZXRpbmc="}`)
	require.NoError(t, err)
	require.Contains(t, out, "aGVsbG8=")

	out, err = kube.call(http.MethodPost, "/v3/cluster/member/list", "{}")
	require.NoError(t, err)
	urls := regexp.MustCompile(`"clientURLs":\[[^]]*]`).FindAllString(out, -1)
	require.Equal(t, []string{`"clientURLs":["` + kube.url + `"]`}, slices.Compact(urls), out)
}

// checkRoles asks the API server what the Jobs may not do. Their runs show what they may.
func (r *release) checkRoles() {
	for question, want := range map[string]string{
		"rollout delete pod/store-2":      "yes",
		"rollout delete pod/backup-0":     "no",
		"rollout create pods":             "no",
		"rollout get secrets":             "no",
		"rollout patch statefulset/store": "no",
		"rollout delete pvc/data-store-0": "no",
		"default list pods":               "no",
	} {
		out, _ := r.try("kubectl -n kv auth can-i --as system:serviceaccount:kv:" + question) // no is exit code 1
		require.Equal(r.t, want, strings.TrimSpace(out), question)
	}
}

func logLevel(level string) fields { return fields{"settings": fields{"log.level": level}} }

// upgradeUnderLoad changes every server, and adds an application.
func (r *release) upgradeUnderLoad() {
	for _, role := range []string{"scheduler", "store", "gateway"} {
		r.values[role] = logLevel("info")
	}
	r.values["applications"] = append(r.values["applications"].([]any), fields{"name": "late", "etcdPort": 9000})

	stop := r.startLoad(r.clientOf("shop", 8379), "shop")
	r.follow(upgrading)
	require.Empty(r.t, stop())
	require.Len(r.t, r.replaced, 6)
	require.Regexp(r.t, `^(scheduler-\d ){3}store`, strings.Join(r.replaced, " "))
	for _, pod := range r.replaced {
		require.Contains(r.t, r.containers[pod].args, "--set=log.level=info")
	}

	require.Contains(r.t, r.logOf("applications"), "user shop may already")
	r.run("flotilla cert add late --role client")
	_, err := r.clientOf("late", 9000).call(http.MethodPost, "/v3/kv/put", `{"key": "YQ=="}`)
	require.NoError(r.t, err)
}

// upgradeBesideLostStore ends the store that the rollout would replace last. Kubernetes still takes
// it for ready, so only can-stop knows that the others are needed.
func (r *release) upgradeBesideLostStore() {
	r.lose("store-0")

	r.replaced, r.values["store"] = nil, logLevel("warn")
	stop := r.startLoad(r.clientOf("shop", 8379), "shop")
	r.follow(upgrading)
	stop()
	require.Len(r.t, r.replaced, 3)
	require.Equal(r.t, "store-0", r.replaced[0])
}

// mendBrokenUpgrade gives the stores a setting with which they cannot start, and takes that back
// while the first rollout still waits.
func (r *release) mendBrokenUpgrade() {
	r.replaced = nil
	r.crashing = "--engine=badger"
	r.run("helm upgrade flotilla deploy/helm -n kv -f kv.yaml --set store.engine=badger")
	r.until("the rollout waits for the new pod", func() bool {
		return len(r.replaced) > 0 && r.containers[r.replaced[0]].removed && slices.Contains(r.containers[r.replaced[0]].args, r.crashing)
	})
	require.Contains(r.t, readFile(r.t, r.containers[r.replaced[0]].logPath()), "pebble")

	r.run("helm rollback flotilla -n kv --wait --wait-for-jobs --timeout 10m")
	require.Equal(r.t, []string{r.replaced[0], r.replaced[0]}, r.replaced)
	r.requireEngine("pebble")
}

// rollBackRejectedUpgrade changes the schedulers, and also a field of the stores that Kubernetes
// rejects. Helm applies the other objects, and so the rollback must replace the schedulers again.
func (r *release) rollBackRejectedUpgrade() {
	const changed = "--set=log.level=error"
	countChanged := func() (n int) {
		for _, p := range r.withRole("scheduler") {
			if slices.Contains(p.args, changed) {
				n++
			}
		}
		return n
	}

	out, err := r.try(`helm upgrade flotilla deploy/helm -n kv -f kv.yaml --set 'store.storage=200Gi,scheduler.settings.log\.level=error'`)
	require.Error(r.t, err)
	require.Contains(r.t, out, `"store" is invalid`)
	r.until("a changed scheduler", func() bool { return countChanged() > 0 })

	r.run("helm rollback flotilla -n kv --wait --wait-for-jobs --timeout 10m")
	require.Zero(r.t, countChanged())
}

// replaceSchedulersVolume shows that a member with an empty volume joins without the key join.
func (r *release) replaceSchedulersVolume() {
	lost := r.lose("scheduler-2")
	r.admin("", "member", "remove", "scheduler-2")
	r.run("kubectl -n kv delete pvc/data-scheduler-2 pod/scheduler-2")

	// Until the leader has probed the members again, the status is that from before the loss.
	r.until("the new scheduler-2", func() bool {
		return slices.ContainsFunc(r.withRole("scheduler"), func(p *running) bool {
			return p.name == lost.name && p.container != lost && p.isReady
		})
	})
	r.admin("loss of 1 store or 1 zone or 1 scheduler", "status", "--check")
	require.NotEqual(r.t, lost.mounts[0].source, r.containers["scheduler-2"].mounts[0].source)
}

func (r *release) scale() {
	stores := r.values["store"].(fields)
	r.replaced, stores["replicas"] = nil, 4
	deployed := regexp.MustCompile(`REVISION: (\d+)`).FindStringSubmatch(r.follow(upgrading))[1]
	id := regexp.MustCompile(`(\d+) +store-3`).FindStringSubmatch(r.admin("store-3", "store", "list"))[1]

	stores["replicas"] = 3
	for _, script := range []string{r.block(upgrading, "sh"), "helm rollback flotilla 1 -n kv"} {
		out, err := r.try(script)
		require.Error(r.t, err)
		require.Contains(r.t, out, "check-no-store-is-dropped")
		require.Contains(r.t, r.logOf("check-no-store-is-dropped"), "the cluster still has store "+id+" in pod store-3")
		require.Equal(r.t, "4", r.run("kubectl -n kv get statefulset/store -o jsonpath={.spec.replicas}"))
	}
	r.run("helm rollback flotilla -n kv " + deployed) // Helm leaves the rejected rollback pending

	r.crashing = r.containers["store-3"].args[3] // its address; a removed store exits
	r.containers["store-3"].mayExit = true
	r.admin("", "store", "remove", id)
	r.admin("removed", "store", "show", id)
	r.follow(upgrading)
	r.until("the pod is deleted", func() bool { return len(r.replaced) > 0 })
	require.Equal(r.t, []string{"store-3"}, r.replaced)
}

func (r *release) reinstall() {
	r.deleting = func(pod, []pod) {}
	r.follow("Uninstall the chart")
	r.until("the servers have stopped", func() bool { return len(r.pods) == 0 })

	// Without a cluster, nothing shows that the store of the fourth claim was removed.
	_, err := r.try(r.block(installing, "sh"))
	require.Error(r.t, err)
	require.Contains(r.t, r.logOf("check-no-store-is-dropped"), "leaves data-store-3 without a pod")
	r.run("helm uninstall flotilla -n kv && kubectl -n kv delete pvc/data-store-3")

	r.follow(installing)
	r.requireOrder()
}

// TestChartRecoversTheSchedulers loses the volumes of two schedulers.
func TestChartRecoversTheSchedulers(t *testing.T) {
	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.follow("Create the certificates")
		r.installShop()
		r.admin("", "config", "set", "gc.life-time=5h")
		r.lose("scheduler-1")
		r.lose("scheduler-2")

		id := regexp.MustCompile(`store started.*cluster=(\d+)`).FindStringSubmatch(readFile(t, r.containers["store-0"].logPath()))[1]
		r.deleting = func(pod, []pod) {}
		r.restarting = "scheduler" // a new scheduler exits while the old scheduler-0 still has data
		r.run("id=" + id + "\n" + r.block("Recover from two lost schedulers", "sh"))
		r.until("the new schedulers", func() bool { return len(r.withRole("scheduler")) == 3 })
		r.admin(id+" (transactional) is healthy: 3 stores up", "status", "--check")

		r.replaced, r.deleting, r.restarting = nil, r.requireAlone, ""
		r.follow(upgrading)
		require.Len(t, r.replaced, 3)
		r.admin("5h", "config", "show")
		r.requireOrder()
		_, err := r.clientOf("client", 8379).call(http.MethodGet, orderPath, "")
		require.ErrorContains(t, err, "403")
	})
}
