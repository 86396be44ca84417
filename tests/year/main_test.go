//go:build linux

package year

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/machines"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

var (
	campaign = flag.Bool("campaign", false, "run the campaign, which needs root")
	inside   = flag.Bool("inside", false, "this process runs on the workstation")
	seed     = flag.Uint64("seed", 1, "chooses the order of the events, and their hosts")
	only     = flag.String("events", "", "run these events after the upgrade, in this order, instead of all")
)

// TestYear equips a workstation, and runs itself there, where the hosts can be reached.
func TestYear(t *testing.T) {
	if *inside {
		live(t)
		return
	}
	if !*campaign {
		t.Skip("SKIPPED: `make campaign NAME=year` runs this")
	}

	files := gatherFiles(t)
	dir := t.TempDir()
	w := machines.Start(t, dir)
	for to, from := range files {
		require.NoError(t, w.Copy(from, to, 0o755))
	}

	run := w.Command(t.Context(), fmt.Sprintf("exec setsid --wait year -test.v -test.run '^TestYear$' -test.short=%t -inside -seed %d -events '%s'",
		testing.Short(), *seed, *only))
	run.Stdout, run.Stderr = os.Stdout, os.Stdout
	if err := run.Run(); err != nil {
		kept, copyErr := os.MkdirTemp("", "flotilla-year-")
		require.NoError(t, copyErr)
		require.NoError(t, os.CopyFS(kept, os.DirFS(filepath.Join(dir, logs))))
		t.Fatalf("seed %d: %v; the logs are in %s", *seed, err, kept)
	}
}

// gatherFiles returns what the workstation needs, by its path there. `make campaign NAME=year` has
// built most of it.
func gatherFiles(t *testing.T) map[string]string {
	self, err := os.Executable()
	require.NoError(t, err)
	packages, err := filepath.Glob("../../bin/packages/*.deb")
	require.NoError(t, err)
	require.Len(t, packages, 1)

	files := map[string]string{
		"/usr/bin/year": self,
		"/usr/bin/bank": "../../bin/year/bank",
		"/usr/bin/etcd": "../../bin/year/etcd",
		"/root/old.deb": "../../bin/year/" + upgrade.LastRelease().Commit + ".deb",
		"/root/new.deb": packages[0],
	}
	if runtime.GOARCH == "amd64" {
		files[steppedBinary] = "../../bin/year/stepped"
	}
	for _, name := range []string{"kube-apiserver", "kube-controller-manager"} {
		files["/usr/bin/"+name], err = exec.LookPath(name)
		require.NoError(t, err, "tests/etcd/doc.go says how to install it")
	}
	return files
}
