package containers

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// deploy starts a cluster as the manual says, and writes to it.
func deploy(s *site) *kubernetes {
	k := &kubernetes{site: s, objects: map[string]*object{}, secrets: map[string]string{}, added: map[string]string{}, revisions: map[string]int{}}
	const script = "deploy/kubernetes/rollout.sh"
	s.write(filepath.Join(s.dir, script), readFile(s.t, repository, script), 0o700)
	k.follow("Create the secrets")
	k.follow("Start the pods")
	k.follow("Give applications access")

	dir, roots := filepath.Join(s.dir, "certs/client"), x509.NewCertPool()
	certificate, err := tls.LoadX509KeyPair(dir+"/cert.pem", dir+"/key.pem")
	require.NoError(s.t, err)
	require.True(s.t, roots.AppendCertsFromPEM([]byte(readFile(s.t, dir, "ca.pem"))))
	k.app = &application{
		site: s, url: fmt.Sprint("https://gateway.flotilla.svc:", k.object("service/gateway").Spec.Ports[0].Port),
		tls: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}},
	}
	k.app.write()
	return k
}

// admin repeats a command of flotilla until it prints the wanted text.
func (k *kubernetes) admin(wanted string, args ...string) string {
	return k.containers["scheduler-0"].awaitOutput(wanted, append([]string{"flotilla"}, args...)...)
}

func (k *kubernetes) storeID(pod string) string {
	return regexp.MustCompile(`(\d+) +` + pod).FindStringSubmatch(k.admin(pod, "store", "list"))[1]
}

func TestKubernetes(t *testing.T) {
	isolated(t, func(s *site) {
		k := deploy(s)
		out, err := k.containers["gateway-0"].run(k.shell(k.commandsOf("Connect to the pods")))
		require.NoError(t, err, out)
		require.Equal(t, "world", out)
		k.admin("zone=zone-2", "store", "list")
		k.checkRoles()
		k.checkServiceLinks()

		k.follow("Upgrade the pods")
		require.Equal(t, 1, k.revisions["store-0"])
		k.follow("Drain a node")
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
// because users' own manifests may leave them on.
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

func TestKubernetesMaintenance(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits 20 seconds for a store to count as disconnected")
	}
	isolated(t, func(s *site) {
		k := deploy(s)
		k.renewCertificates()
		k.follow("Protect against a lost volume")
		k.containers["scheduler-2"].kill()
		k.admin("", "member", "remove", "scheduler-2")
		k.replaceVolume("scheduler-2")

		k.containers["store-1"].kill()
		lost := k.storeID("store-1")
		k.admin("disconnected", "store", "show", lost)
		k.admin("", "store", "remove", lost)
		k.replaceVolume("store-1")

		k.follow("Scale the pods")
		k.admin("6 stores up", "status", "--check")
		k.app.verify()
	})
}

// renewCertificates replaces the secret of a running gateway, and waits until it is in use.
func (k *kubernetes) renewCertificates() {
	out, err := k.shell("flotilla cert renew --days 800").CombinedOutput()
	require.NoError(k.t, err, "%s", out)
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

func (k *kubernetes) replaceVolume(pod string) {
	require.NoError(k.t, os.RemoveAll(filepath.Join(k.dir, "volumes", "data-"+pod)))
	k.createPods()
	k.containers[pod].awaitReady()
}

// If a store were ready before the others reach it, an update would stop the next one.
func TestAStoreWithAnOutdatedNameIsNotReady(t *testing.T) {
	if testing.Short() {
		t.Skip("it outlasts the ten seconds that a store waits for leaders")
	}
	isolated(t, func(s *site) {
		k := deploy(s)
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
func TestNamesLeadToOtherPods(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for requests to time out")
	}
	isolated(t, func(s *site) {
		k := deploy(s)
		for _, role := range []string{"store", "scheduler"} {
			old := []*container{k.containers[role+"-0"], k.containers[role+"-1"], k.containers[role+"-2"]}
			for _, c := range old {
				c.kill()
			}
			for i, c := range old {
				k.start(c.plan, old[(i+1)%len(old)].host)
			}
			out, err := k.containers["gateway-0"].run(k.shell(`curl() { command curl -m 5 "$@"; }; ` + k.commandsOf("Connect to the pods")))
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
