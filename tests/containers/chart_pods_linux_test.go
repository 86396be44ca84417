package containers

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// kubernetes runs the servers of the rendered chart without a control plane. So a test decides when
// each pod starts, which address it gets, and when its name resolves.
type kubernetes struct {
	*site
	app     *application
	objects map[string]*object
}

// withPods starts the chart's servers with the manual's certificates, and writes to them.
func withPods(t *testing.T, test func(*kubernetes)) {
	needPrograms(t, "helm")
	isolated(t, func(s *site) {
		k := &kubernetes{site: s, objects: renderObjects(t, "image: flotilla")}

		// The pods take their Secrets directly from the folders in certs.
		k.run("kubectl() { :; }\n" + blockOf(t, chartPage, "Create the certificates", "sh"))
		k.createPods()
		k.awaitAllReady()
		k.admin("may write", "access", "grant", "client", "write", "--outside")

		dir, roots := filepath.Join(s.dir, "certs/client"), x509.NewCertPool()
		certificate, err := tls.LoadX509KeyPair(dir+"/cert.pem", dir+"/key.pem")
		require.NoError(t, err)
		require.True(t, roots.AppendCertsFromPEM([]byte(readFile(t, dir, "ca.pem"))))
		k.app = &application{
			site: s, url: fmt.Sprint("https://gateway.kv.svc:", k.object("service/gateway").Spec.Ports[0].Port),
			tls: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}},
		}
		k.app.write()

		test(k)
	})
}

func (k *kubernetes) object(name string) *object {
	require.NotNil(k.t, k.objects[name], name)
	return k.objects[name]
}

// shell returns a process that runs a script on the administrator's machine.
func (k *kubernetes) shell(script string) *exec.Cmd {
	c := exec.Command("sh", "-euc", script)
	c.Dir, c.Env = k.dir, []string{"PATH=" + filepath.Join(k.root, "usr/bin") + ":" + os.Getenv("PATH")}
	return c
}

func (k *kubernetes) run(script string) {
	k.t.Helper()
	out, err := k.shell(script).CombinedOutput()
	require.NoError(k.t, err, "%s", out)
}

// createPods starts the servers' pods that are missing.
func (k *kubernetes) createPods() {
	var plans []plan
	for _, name := range workloads {
		w := k.object(name)
		for i := range w.Spec.Replicas {
			if c := k.containers[podName(w, i)]; c == nil || c.removed {
				plans = append(plans, k.podPlan(w, i))
			}
		}
	}
	k.startAll(plans)
}

// admin repeats a command of flotilla until it prints the wanted text.
func (k *kubernetes) admin(wanted string, args ...string) string {
	return k.containers["scheduler-0"].awaitOutput(wanted, append([]string{"flotilla"}, args...)...)
}

func (k *kubernetes) storeID(pod string) string {
	return regexp.MustCompile(`(\d+) +` + pod).FindStringSubmatch(k.admin(pod, "store", "list"))[1]
}

func TestChartPods(t *testing.T) {
	withPods(t, func(k *kubernetes) {
		k.checkRoles()
		k.checkServiceLinks()
		k.renewCertificates()
		k.drainNode()
		k.replaceStoresVolume()

		k.restartAll(unix.SIGKILL)
		k.app.write()
		k.app.verify()
	})
}

// checkRoles checks that a store's certificate may not administer the cluster.
func (k *kubernetes) checkRoles() {
	store := k.containers["store-0"]
	out, err := store.run(store.command([]string{"flotilla", "config", "set", "schedule.max-store-down-time=1h"}))
	require.EqualError(k.t, err, "exit status 8", out)
}

// checkServiceLinks checks that the servers ignore the variables that Kubernetes sets for services,
// because users' own pods may leave them on.
func (k *kubernetes) checkServiceLinks() {
	for _, pod := range []string{"scheduler-0", "store-0", "gateway-0"} {
		c := k.containers[pod]
		check := c.command(slices.Concat(k.image.entrypoint, c.args, []string{"--check-config"}))
		for _, service := range []string{"", "_SCHEDULER", "_STORE", "_GATEWAY", "_PD", "_PEER", "_CLIENT", "_STATUS", "_SERVER", "_STORAGE", "_CONSOLE"} {
			for _, suffix := range []string{"_SERVICE_HOST", "_SERVICE_PORT", "_SERVICE_PORT_CLIENT", "_PORT", "_PORT_2379_TCP", "_PORT_2379_TCP_ADDR"} {
				check.Env = append(check.Env, "FLOTILLA"+service+suffix+"=tcp://192.0.2.1:2379")
			}
		}
		out, err := c.run(check)
		require.NoError(k.t, err, out)
	}
}

// renewCertificates replaces the secret of a running gateway, and waits until it is in use.
func (k *kubernetes) renewCertificates() {
	k.run("flotilla cert renew --days 800")
	gateway := k.containers[k.podPlan(k.object("deployment/gateway"), 0).name] // which projects the secret again
	config := k.app.tls.Clone()
	config.ServerName = "localhost"
	k.await("the renewed certificate", func() error {
		conn, err := tls.Dial("tcp", gateway.host.ip().String()+":8379", config)
		require.NoError(k.t, err)
		defer conn.Close()
		if conn.ConnectionState().PeerCertificates[0].NotAfter.Before(time.Now().AddDate(2, 0, 0)) {
			return errors.New("the gateway shows the old one")
		}
		return nil
	})
}

// drainNode runs the manual's checks, and then moves the pods that they name. The other pods must
// accept writes meanwhile.
func (k *kubernetes) drainNode() {
	for line := range strings.Lines(blockOf(k.t, chartPage, "Drain a node", "sh")) {
		args, found := strings.CutPrefix(line, "kubectl -n kv exec scheduler-0 -- flotilla ")
		require.True(k.t, found, line)
		k.admin("can stop", strings.Fields(args)...)
	}

	k.containers["scheduler-1"].stop()
	k.containers["store-1"].stop()
	k.app.write()
	k.createPods()
	k.awaitAllReady()
}

func (k *kubernetes) replaceStoresVolume() {
	k.containers["store-1"].kill()
	lost := k.storeID("store-1")
	k.admin("disconnected", "store", "show", lost)
	k.admin("", "store", "remove", lost)

	require.NoError(k.t, os.RemoveAll(filepath.Join(k.dir, "volumes", "data-store-1")))
	k.createPods()
	k.admin("3 stores up", "status", "--check")
}

// If a store were ready before the others reach it, an update would stop the next one.
func TestChartStoreWithAnOutdatedNameIsNotReady(t *testing.T) {
	if testing.Short() {
		t.Skip("it outlasts the ten seconds that a store waits for leaders")
	}
	withPods(t, func(k *kubernetes) {
		old := k.containers["store-2"]
		old.stop()
		k.app.write()
		c := k.start(old.plan, k.newHost())
		out, err := c.run(c.command(slices.Concat(c.ready, []string{"--wait", "--timeout=15s"})))
		require.EqualError(t, err, "exit status 4", out)
		c.publish()
		c.awaitReady()
		k.containers["store-1"].stop()
		k.app.write()
		k.app.verify()
	})
}

// An outdated record may lead to another pod that has the address now. Such connections must not last.
func TestChartSurvivesNamesThatLeadToOtherPods(t *testing.T) {
	const request = "cd certs/client && curl -m 5 -fsS --cacert ca.pem --cert cert.pem --key key.pem -X PUT -d world https://127.0.0.1:8379/v1/kv/hello"
	needPrograms(t, "curl")
	if testing.Short() {
		t.Skip("it waits for requests to time out")
	}
	withPods(t, func(k *kubernetes) {
		for _, role := range []string{"store", "scheduler"} {
			old := []*container{k.containers[role+"-0"], k.containers[role+"-1"], k.containers[role+"-2"]}
			for _, c := range old {
				c.kill()
			}
			for i, c := range old {
				k.start(c.plan, old[(i+1)%len(old)].host)
			}
			out, err := k.containers["gateway-0"].run(k.shell(request))
			k.logf("a request while the %ss' names are wrong: %v: %s", role, err, out)
			for _, c := range old {
				k.containers[c.name].publish()
			}
			k.awaitAllReady()
			k.app.write()
			k.admin("3 stores up", "status", "--check")
		}
		k.app.verify()
	})
}
