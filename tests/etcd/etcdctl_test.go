//go:build unix

package etcd

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// etcdctl runs commands against one endpoint. Spaces separate the arguments of a command.
type etcdctl struct {
	site     *site
	endpoint string
	login    string // USER:PASSWORD, in place of the application's certificate
}

// startEtcdctl starts a site, and returns an etcdctl for each of two gateways.
func startEtcdctl(t *testing.T) (s *site, first, second etcdctl) {
	needPrograms(t, "etcd", "etcdctl")
	s = startSite(t)
	return s, etcdctl{site: s, endpoint: s.app.Endpoints[0]}, etcdctl{site: s, endpoint: s.app.Endpoints[1]}
}

func (e etcdctl) args(command string) []string {
	files := e.site.app.Certificate
	if e.login != "" {
		command = fmt.Sprintf("--cacert=%s --user=%s %s", files.CAPath, e.login, command)
	} else if strings.HasPrefix(e.endpoint, "https://") {
		command = fmt.Sprintf("--cacert=%s --cert=%s --key=%s %s", files.CAPath, files.CertPath, files.KeyPath, command)
	}
	return strings.Fields("--dial-timeout=1m --command-timeout=1m --endpoints=" + e.endpoint + " " + command)
}

// try returns the output of a command, and the message of its failure without the client's log.
// The lines after the command's first are its input.
func (e etcdctl) try(command string) (out, failure string) {
	command, input, _ := strings.Cut(command, "\n")
	var stderr strings.Builder
	cmd := exec.CommandContext(e.site.ctx, "etcdctl", e.args(command)...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = e.site.Dir, strings.NewReader(input), &stderr

	stdout, err := cmd.Output()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		failure = fmt.Sprint(err, ": ", lines[len(lines)-1])
	}
	return strings.TrimSpace(string(stdout)), failure
}

func (e etcdctl) run(command string) string {
	e.site.t.Helper()
	out, failure := e.try(command)
	require.Empty(e.site.t, failure, "etcdctl %s", command)
	return out
}

func (e etcdctl) start(name, command string) *process.Process {
	return e.site.start(name, "etcdctl", e.args(command)...)
}

func (e etcdctl) awaitKeys(prefix string, want int) {
	e.site.t.Helper()
	wait.Until(e.site.t, fmt.Sprint(want, " keys begin with ", prefix), func() bool {
		return len(strings.Fields(e.run("get --keys-only --prefix "+prefix))) == want
	})
}

func TestEtcdctlPrintsTheSameAsWithEtcd(t *testing.T) {
	s, first, second := startEtcdctl(t)
	_, address := s.startEtcd()

	for i, command := range []string{
		"put fruit/apple red",
		"put fruit/plum blue",
		"put fruit/apple green --prev-kv",
		"put nut brown",
		"get fruit/apple",
		"get fruit/apple --rev 2",
		"get fruit/apple --rev 99",
		"get missing",
		"get fruit/ --prefix --keys-only",
		"get fruit/plum --from-key --print-value-only",
		"get a z --sort-by MODIFY --order DESCEND --limit 2",
		"txn\nvalue(\"nut\") = \"brown\"\n\nput nut cracked\nget nut\n\ndel nut\n\n",
		"txn\nmod(\"nut\") = \"5\"\n\ndel nut\n\nget nut\n\n",
		"txn\n\nput nut one\nput nut two\n\n\n",
		"put missing --ignore-value",
		"put nut leased --lease 1234",
		"lease timetolive 1234",
		"lease revoke 1234",
		"del fruit/ --prefix --prev-kv",
		"del missing",
		"compaction 4",
		"compaction 4",
		"get fruit/apple --rev 2",
		"get fruit/apple --rev 4",
		"watch fruit/apple --rev 2",
		"alarm list",
	} {
		want, wantFailure := etcdctl{site: s, endpoint: address}.try(command)
		got, failure := []etcdctl{first, second}[i%2].try(command)
		assert.Equal(t, want, got, command)
		assert.Equal(t, wantFailure, failure, command)
	}
	assert.Equal(t, "nut\ncracked", first.run("get a z"))
}

func TestEtcdctlAdministration(t *testing.T) {
	_, first, second := startEtcdctl(t)

	wait.Until(t, "both gateways are members", func() bool {
		members := first.run("member list")
		return strings.Contains(members, first.endpoint) && strings.Contains(members, second.endpoint)
	})
	assert.Contains(t, first.run("endpoint status --cluster -w table"), second.endpoint)
	first.run("endpoint health --cluster")
	first.run("defrag")

	for _, command := range []string{"user list", "member remove 1234"} {
		_, failure := first.try(command)
		assert.Contains(t, failure, "Unimplemented", command)
	}
}

func TestEtcdctlSavesASnapshotThatEtcdRestores(t *testing.T) {
	s, first, second := startEtcdctl(t)
	lease := strings.Fields(first.run("lease grant 600"))[1]
	first.run("put service/web up --lease " + lease)
	for _, command := range []string{"put fruit red", "put fruit green", "put nut brown", "del nut"} {
		first.run(command)
	}

	second.run("snapshot save snapshot.db")
	wait.Until(t, "the gateway logs the snapshot", func() bool {
		return strings.Contains(string(s.Gateways[1].Tail(100)), "etcd snapshot sent")
	})
	assert.NotContains(t, string(s.Gateways[1].Tail(100)), "cannot hold back garbage collection")

	_, address := s.restoreEtcd(s.path("snapshot.db"))
	restored := etcdctl{site: s, endpoint: address}
	assert.Equal(t, s.contents(first.endpoint), s.contents("http://"+address))
	assert.Contains(t, restored.run("put next 1 -w json"), `"revision":8`)
	assert.Contains(t, restored.run("lease keep-alive --once "+lease), "TTL(600)")

	restored.run("compaction --physical 8")
	restored.run("lease revoke " + lease)
	assert.Equal(t, "fruit\ngreen\nnext\n1", restored.run("get --from-key a"))

	// Reading is the permission that a snapshot needs.
	s.flotilla("access", "revoke", s.app.Name, "--keyspace", s.app.Name)
	wait.Until(t, "the snapshot is denied", func() bool {
		_, failure := second.try("snapshot save snapshot.db")
		return strings.Contains(failure, "permission denied")
	})
	s.flotilla("access", "grant", s.app.Name, "read", "--keyspace", s.app.Name)
	second.run("snapshot save snapshot.db")
}

func TestEtcdctlLeasesAndWatches(t *testing.T) {
	s, first, second := startEtcdctl(t)
	watch := second.start("watch", "watch --prefix service/ --rev 1")
	next := func() string { return s.line(watch) + " " + s.line(watch) + " " + s.line(watch) }

	lease := strings.Fields(first.run("lease grant 600"))[1]
	first.run("put service/web up --lease " + lease)
	assert.Equal(t, "PUT service/web up", next())

	assert.Contains(t, second.run("lease list"), lease)
	assert.Contains(t, second.run("lease timetolive --keys "+lease), "[service/web]")
	assert.Contains(t, second.run("lease keep-alive --once "+lease), "TTL(600)")

	// The watch continues where its gateway was killed.
	require.NoError(t, s.Gateways[1].Kill())
	first.run("lease revoke " + lease)
	require.NoError(t, s.Gateways[1].Restart())
	assert.Equal(t, "DELETE service/web ", next())
}

func TestEtcdctlLock(t *testing.T) {
	s, first, second := startEtcdctl(t)
	holder := first.start("holder", "lock job")
	held := s.line(holder)

	waiter := second.start("waiter", "lock job")
	first.awaitKeys("job/", 2)
	assert.NotContains(t, string(waiter.Tail(10)), "job/")

	// A killed holder keeps the lock until its lease expires.
	require.NoError(t, holder.Kill())
	assert.Contains(t, s.line(waiter), "job/")
	assert.Empty(t, first.run("get "+held))

	require.NoError(t, waiter.Stop(wait.Deadline))
	assert.Equal(t, "done", first.run("lock job echo done"))
}

func TestEtcdctlElect(t *testing.T) {
	s, first, second := startEtcdctl(t)
	leader := func(p *process.Process) string {
		s.line(p) // its key
		return s.line(p)
	}

	ann := first.start("ann", "elect chair ann")
	assert.Equal(t, "ann", leader(ann))

	bob := second.start("bob", "elect chair bob")
	first.awaitKeys("chair/", 2)
	observer := second.start("observer", "elect --listen chair")
	assert.Equal(t, "ann", leader(observer))

	require.NoError(t, ann.Stop(wait.Deadline))
	assert.Equal(t, "bob", leader(bob))
	assert.Equal(t, "bob", leader(observer))
}

func TestEtcdctlMakeMirrorCopiesTheKeysOut(t *testing.T) {
	const keys = 1100 // more than one of its pages
	s, first, second := startEtcdctl(t)
	c := s.app.Client(first.endpoint)
	for i := range keys {
		_, err := c.Put(s.ctx, fmt.Sprint("item/", i), fmt.Sprint(i))
		require.NoError(t, err)
	}

	_, address := s.startEtcd()
	mirror := etcdctl{site: s, endpoint: address}
	second.start("mirror", "make-mirror "+address)
	mirror.awaitKeys("item/", keys)

	first.run("put item/1 changed")
	first.run("del item/2")
	mirror.awaitKeys("item/", keys-1)
	assert.Equal(t, first.run("get --prefix item/"), mirror.run("get --prefix item/"))
}
