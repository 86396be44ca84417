//go:build unix

package etcd

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// python is the interpreter for which Debian installs its packages.
const python = "/usr/bin/python3"

func needPatroni(t *testing.T) {
	if exec.Command(python, "-c", "import idna, patroni.dcs.etcd3").Run() != nil {
		t.Skip("UNTESTED: Patroni: install Debian's packages patroni, python3-etcd and python3-idna")
	}
}

func TestPatroniFailsOver(t *testing.T) {
	needPrograms(t, "etcd")
	needPatroni(t)

	// Patroni watches from the revision of its list, and not from the next one. It does not notice a
	// canceled watch. So the revision with which a history begins must not count as compacted.
	t.Run("imported", func(t *testing.T) {
		s := startSite(t)
		_, address := s.startEtcd()
		_, err := s.app.Client("http://"+address).Put(s.ctx, "key", "value")
		require.NoError(t, err)

		s.flotilla("kv", "import", "--from-etcd", address, "--keep-revisions", "--keyspace", s.app.Name)
		s.failOver()
	})
	t.Run("restarted", func(t *testing.T) {
		s := startSite(t)
		s.flotilla("keyspace", "restart-history", s.app.Name, "--yes")
		s.failOver()
	})
}

func (s *site) failOver() {
	members := s.start("patroni", python, "testdata/failover.py", s.app.Dir, s.app.Endpoints[0], s.app.Endpoints[1])
	require.Equal(s.t, "passed", s.line(members))
	require.NotContains(s.t, string(members.Tail(1000)), "watchprefix failed", "Patroni has fallen back to polling")
}
