//go:build linux

package standby

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// The applications. The first two have keyspaces of the same names.
const (
	bankApp    = "bank"
	kubeApp    = "kube"
	reportsApp = "reports" // uses the bank's keyspace until it is revoked
)

// A pair is two sites, and what they share. A planned switch exchanges source and standby.
type pair struct {
	t      *testing.T
	dir    string
	random *rand.Rand
	began  time.Time

	source, standby *site
	storage         *storage
	identity        string // the file with the secret key of the backups
	recipient       string // the public key

	plannedFaults []fault // see nextFaults

	bank   *bank
	holder *lockHolder
	writer *etcdWriter
}

// newPair returns a pair without sites. Its directory is kept if the test fails.
func newPair(t *testing.T, seed uint64) *pair {
	dir, err := os.MkdirTemp("", "flotilla-standby-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the seed was %d, and the logs are in %s", seed, dir)
			return
		}
		assert.NoError(t, os.RemoveAll(dir))
	})
	return &pair{t: t, dir: dir, random: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
}

// startPair starts two clusters with encrypted backups in S3. It starts no job and no load.
func startPair(t *testing.T, seed uint64) *pair {
	p := newPair(t, seed)
	p.storage = startStorage(t)
	p.source = initSite(t, p.dir, "east", currentBinary(t), p.storage.Env())
	p.standby = initSite(t, p.dir, "west", currentBinary(t), p.storage.Env())

	p.identity, p.recipient = filepath.Join(p.dir, "backup.key"), filepath.Join(p.dir, "backup.pub")
	require.NoError(t, os.WriteFile(p.recipient, []byte(p.source.run("backup", "keygen", p.identity)), 0o600))
	p.startSites()
	return p
}

// startSites starts the servers of both clusters, and gives the source its applications.
func (p *pair) startSites() {
	p.source.startServers()
	p.standby.startServers()

	p.source.run("app", "add", bankApp, "--yes")
	p.source.run("app", "add", reportsApp, "--keyspace", bankApp, "--yes")
	p.source.run("app", "add", kubeApp, "--etcd", "--yes")
	p.source.run("gc", "hold", "comparisons", "--yes")

	p.bank, p.holder, p.writer = openBank(p.source), &lockHolder{t: p.t}, newEtcdWriter(p.source)
}

func (p *pair) logf(format string, args ...any) {
	p.t.Helper()
	p.t.Logf("%3.0f s: %s", time.Since(p.began).Seconds(), fmt.Sprintf(format, args...))
}

// pause lets a random time below a limit pass, so that what follows meets the processes at any point.
func (p *pair) pause(limit time.Duration) {
	time.Sleep(time.Duration(p.random.Int64N(int64(limit)))) //sleep: the seed chooses the moment
}

func (p *pair) startBackupJob(s *site) {
	s.backupJob = s.startJob("backup", []string{s.Hosts[0], "backup"},
		"backup", "follow", s.url(), "--interval=500ms", "--full-every=15s", "--recipients-file="+p.recipient)
}

func (p *pair) startFollower(s *site, name string, of *site, flags ...string) *process.Role {
	args := append([]string{"standby", "follow", of.url(), "--identity=" + p.identity}, flags...)
	return s.startJob(name, []string{"admin"}, args...)
}

// beginFollowing starts the source's job and the standby's follower, and gives out the standby's folders.
func (p *pair) beginFollowing(followerFlags ...string) {
	p.startBackupJob(p.source)
	wait.Until(p.t, "the source has a chain", func() bool { return lastMoment(p.source.backupJob) != 0 })

	p.standby.follower = p.startFollower(p.standby, "follower", p.source, followerFlags...)
	p.catchUp()
	p.standby.run("app", "folders")
	p.logf("%s follows %s", p.standby.name, p.source.name)
}

// catchUp waits until the standby has all that the source has committed so far.
func (p *pair) catchUp() {
	p.t.Helper()
	now := p.source.now()
	wait.NoError(p.t, "the standby catches up", func() error {
		require.NoError(p.t, p.source.backupJob.Exited())
		require.NoError(p.t, p.standby.follower.Exited())
		if reached := lastMoment(p.standby.follower); reached < now {
			return fmt.Errorf("it has reached %v, and not %v", reached.Time(), now.Time())
		}
		return nil
	})
}

// startLoad lets the bank, the lock's holder and the client of etcd's API work at a site.
func (p *pair) startLoad(s *site) *load {
	l := newLoad(p.t)
	for _, protocol := range []client.Protocol{client.OnePhase, client.TwoPhases} {
		c := s.dial(bankApp, client.Options{Keyspace: bankApp, Protocol: protocol})
		l.repeat(p.bank.teller(c, p.random.Uint64()), c.Close)
	}

	c := s.dial(bankApp, client.Options{Keyspace: bankApp})
	l.repeat(p.holder.turns(c), c.Close)

	etcd := s.dialEtcd()
	l.repeat(p.writer.puts(etcd), func() { _ = etcd.Close() }) // no call is in progress
	return l
}

// promote runs a promotion that must succeed, and returns what it prints.
func (p *pair) promote(args ...string) moment {
	p.t.Helper()
	began := time.Now()
	result := decode[moment](p.t, p.standby.run(append(args, "-o=json")...))
	p.logf("%s is promoted after %.1f s, with the keys of %.1f s before the command; warnings: %q",
		p.standby.name, time.Since(began).Seconds(), began.Sub(result.Timestamp.Time()).Seconds(), result.Warnings)
	return result
}
