package readme

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/flotillakv/flotilla/tests/upgrade"
)

// etcdCall returns a script with which an application calls etcd's API for the key "k".
func etcdCall(app, endpoint, method string) string {
	body := `{"key":"aw=="}`
	if method == "put" {
		body = `{"key":"aw==","value":"dg=="}`
	}
	return fmt.Sprintf("curl -sS --fail-with-body --cacert %[1]s/ca.pem --cert %[1]s/cert.pem --key %[1]s/key.pem "+
		"-d '%[4]s' https://%[2]s/v3/kv/%[3]s", app, endpoint, method, body)
}

// No task after the upgrade edits a file, and each uses only the commands of the manual.
func TestProductionTasksAfterAnUpgrade(t *testing.T) {
	w := newWorkstation(t)
	released := filepath.Join(t.TempDir(), "flotilla")
	check(t, upgrade.Build(released, upgrade.LastRelease().Commit))
	hosts := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

	w.install(released)
	w.run("flotilla init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --backup /mnt/backups")
	w.run("export FLOTILLA_CLIENT_DIR=$PWD/prod/admin")
	for _, host := range hosts {
		w.deploy(host, host)
	}
	w.await("flotilla status", healthy)
	w.run("flotilla app add shop && flotilla app add kube --etcd && flotilla kv put order/1 paid --client-dir prod/shop")
	w.await(etcdCall("prod/kube", "10.0.0.1:8380", "put"))

	t.Log("restart all hosts")
	w.install(needBinary(t))
	for _, host := range hosts {
		w.run("flotilla host can-stop " + host + " --wait")
		w.run("ssh root@" + host + " systemctl start flotilla-restart")
	}
	w.await("flotilla status", healthy)

	t.Log("change a host to one process, back, and again")
	for _, flag := range []string{"", "--separate-roles", ""} {
		w.run("flotilla init prod --convert 10.0.0.2 " + flag + " | grep '^  ' >steps && sh -e steps")
		w.awaitServices("10.0.0.2")
		w.await("flotilla status", healthy)
	}
	w.await("flotilla host list | grep -c 'one process'", "1")
	w.run("! ssh root@10.0.0.2 systemctl start flotilla-store")

	t.Log("add and remove an application of etcd's API")
	w.run("flotilla app add patroni --etcd && cp -r prod/patroni handed-out")
	for _, host := range hosts {
		w.await(etcdCall("handed-out", host+":8381", "put"))
	}
	w.run("flotilla app remove patroni --yes")
	w.await("! " + etcdCall("handed-out", "10.0.0.2:8381", "range"))

	t.Log("undo a deletion")
	w.run(`before=$(flotilla kv put order/2 open --print-commit --keyspace shop)
		flotilla kv rm --prefix order/ --yes --keyspace shop
		flotilla undo --keyspace shop --prefix order/ --at "$before" --yes`)
	w.await("flotilla kv get order/1 --client-dir prod/shop", "paid")

	t.Log("replace a host")
	w.run("power-off 10.0.0.3")
	w.run("flotilla init prod --hosts 10.0.0.4 --replace 10.0.0.3")
	w.deploy("10.0.0.4", "10.0.0.4")
	w.run("flotilla host remove 10.0.0.3 --yes")
	w.await("flotilla status", healthy)

	t.Log("lose two hosts")
	w.run("power-off 10.0.0.1 && power-off 10.0.0.2")
	w.run("ssh root@10.0.0.4 flotilla recover hosts --yes --rebuild-etcd")
	w.await("flotilla kv get order/1 --client-dir prod/shop", "paid")
	w.await(etcdCall("prod/kube", "10.0.0.4:8380", "range") + ` | grep '"dg=="'`)
}
