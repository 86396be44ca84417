package cli

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

// TestRehearsalOfAStandby prepares the applications of prod on its standby west, and switches over.
func TestRehearsalOfAStandby(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	r := rehearsal{t, t.TempDir()}
	network := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(255))
	hosts := func(first int) string {
		return fmt.Sprintf(" --hosts %[1]s.%[2]d,%[1]s.%[3]d,%[1]s.%[4]d", network, first, first+1, first+2)
	}
	const west = "export FLOTILLA_CLIENT_DIR=west/admin; "

	r.startPrinted(r.run("flotilla init prod"+hosts(1), 0, "new cluster"))
	r.startPrinted(r.run("flotilla init west"+hosts(4), 0, "new cluster"))
	r.until("flotilla status", "is healthy")
	r.run("flotilla app add shop; flotilla app add kube --etcd; flotilla app add gone", 0, "")
	r.run("flotilla kv put order paid --client-dir prod/shop", 0, "")
	r.startPrinted(r.run("flotilla init prod --backup east --backup-key $(flotilla backup keygen east.key)", 0, "existing cluster"))

	// Neither the cluster's own chain nor the chart's Job makes it look used.
	r.until(west+"flotilla status", "is healthy")
	r.run(west+`flotilla app ensure --standby '{"name": "shop"}'`, 0, "about to become a standby")
	r.startPrinted(r.run("flotilla init west --backup own", 0, "existing cluster"))
	r.until("flotilla backup list own", " complete")
	r.startPrinted(r.run("flotilla init west --standby east --standby-key east.key --unencrypted", 0, "start the follower"))
	r.until("cat west/*/standby.log", "reached ")

	r.prepareApplications(west, network+".4")

	// The standby learns what happens to applications at the source.
	r.run("flotilla app remove gone --yes; flotilla app rekey shop --yes", 0, "")
	r.until(west+"flotilla app folders", "west/shop is revoked: flotilla app rekey shop")
	output := r.run(west+"flotilla app rekey shop --token --yes", 0, "(?s)folder west/shop.*token cannot be shown again")
	require.NotRegexp(t, "(?i)try it", output)

	r.run("flotilla standby demote --yes", 0, "")
	r.run("flotilla app add late", 4, "is demoted: .* flotilla standby resume")
	r.run(`flotilla app ensure '{"name": "late"}'`, 0, "because the cluster is demoted")
	r.run(west+"flotilla standby promote --planned --yes --clock-difference 1ms", 0, "promoted")

	r.run("flotilla kv put next open --client-dir west/shop; flotilla kv get order --client-dir west/shop", 0, "paid")
	r.run("! flotilla kv scan --client-dir west/gone", 0, "revoked")
	r.run(west+`flotilla app ensure --standby '{"name": "late"}'`, 0, "user late may now")
	require.NotContains(t, r.run(west+"flotilla app list", 0, "late"), "standby")
}

// prepareApplications runs the commands for applications in a standby, which the prefix selects.
func (r rehearsal) prepareApplications(west, host string) {
	const remark = "neither read nor write here until its promotion"
	r.run(west+"flotilla app folders", 0, "(?s)"+remark+".*west/kube .* at https://"+host+":8380,.*west/shop may")
	r.run(west+"flotilla app list", 0, "(?s)shop +shop +write.*is a standby")
	r.run(west+"flotilla access token enable; flotilla access token add kube --keyspace kube", 0, "user kube has the new token")
	r.run("! flotilla kv get order --client-dir west/shop", 0, "is a standby")

	const state = "ls -l west/*/cert.pem; flotilla keyspace list -o json | grep -o '\"name\": *\"[^\"]*\"'; flotilla access show | grep -ci revoked || true"
	before := r.run(west+state, 0, "shop")
	r.run(west+"flotilla app add late", 4, "add the application there, and then run flotilla app folders")
	r.run(west+"flotilla app remove shop --yes", 4, "remove the application there")
	r.run(west+"flotilla app add standby", 2, "the cluster's follower has the name")
	r.run(west+`flotilla app ensure '{"name": "late"}'`, 0, "because the cluster is a standby")
	require.Equal(r.t, before, r.run(west+state, 0, ""))

	r.run(west+"mkdir unused; flotilla backup check unused --keep 3", 0, "nothing to check")
	r.run(west+"flotilla backup check own --keep 3", 0, "is intact")
}
