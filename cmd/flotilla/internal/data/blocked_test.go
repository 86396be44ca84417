//go:build unix

package data

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/testcluster"
)

func TestOneSignalEndsACommandThatAPipeBlocks(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	requireOutput(t, cluster, "", "kv", "put", "a", strings.Repeat("v", 2<<20)) // more than a pipe holds
	var blocked []*dialogue
	for _, line := range []string{"watch", "scan", "export", "get a --raw", "shell"} {
		d := inPipes(t, kvProcess(t, cluster, strings.Fields(line)...))
		d.send("get a\n", "vvv")
		blocked = append(blocked, d)
	}

	named := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, unix.Mkfifo(named, 0o600))
	export := inPipes(t, kvProcess(t, cluster, "export", named))
	out, err := os.Open(named)
	require.NoError(t, err)
	defer out.Close()
	export.out = out
	export.await("vvv")

	blocked = append(blocked, export)
	for _, d := range blocked {
		require.NoError(t, d.process.Process.Signal(syscall.SIGTERM))
	}
	for _, d := range blocked {
		if code := exitCode(d.process); code != 143 {
			t.Errorf("%v: exit code %d, want 143", d.process.Args[1:], code)
		}
	}
}
