package etcd

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// python is the interpreter for which Debian installs its packages.
const python = "/usr/bin/python3"

func TestPatroniFailsOver(t *testing.T) {
	needPrograms(t)
	if exec.Command(python, "-c", "import patroni.dcs.etcd3").Run() != nil {
		t.Skip("install Debian's packages patroni and python3-etcd")
	}

	s := startSite(t, 1)
	members := s.start("patroni", python, "testdata/failover.py", s.Gateways[0].Etcd, s.Gateways[1].Etcd)
	require.Equal(t, "passed", s.line(members))
	require.NotContains(t, string(members.Tail(1000)), "watchprefix failed", "Patroni has fallen back to polling")
}
