//go:build unix

package etcd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// useCurrentEtcd builds etcd and etcdutl, because the distributions have only etcd 3.4.
func useCurrentEtcd(t *testing.T) {
	dir := t.TempDir()
	for name, module := range map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "etcdutl": "go.etcd.io/etcd/etcdutl/v3"} {
		out, err := exec.CommandContext(t.Context(), "go", "-C", "../../tools/etcd", "build", "-o", filepath.Join(dir, name), module).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestEtcdutlRestoresASnapshot(t *testing.T) {
	needPrograms(t, "etcdctl")
	useCurrentEtcd(t)

	for name, c := range map[string]struct {
		flags    []string
		revision string // of the first write
	}{
		"stopped clients": {nil, `"revision":6`},
		"running clients": {[]string{"--bump-revision", "1000000000", "--mark-compacted"}, `"revision":1000000005`},
	} {
		t.Run(name, func(t *testing.T) {
			s, gateway, _ := startEtcdctl(t)
			lease := strings.Fields(gateway.run("lease grant 600"))[1]
			for _, command := range []string{"put service/web up --lease " + lease, "put nut brown", "del nut", "snapshot save snapshot.db"} {
				gateway.run(command)
			}

			_, address := s.restoreEtcd(s.path("snapshot.db"), c.flags...)
			restored := etcdctl{site: s, endpoint: address}
			assert.Equal(t, s.contents(gateway.endpoint), s.contents("http://"+address))
			assert.Contains(t, restored.run("put next 1 -w json"), c.revision)

			_, failure := restored.try("get nut --rev 4")
			assert.Contains(t, failure, "compacted")
		})
	}
}
