//go:build linux

package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const root = "../.."

// isolated keeps the caller's settings from choosing another package or another cluster. It also
// keeps pip from the network, and lets npm prefer its cache.
var isolated = []string{
	"PYTHONPATH=", "NODE_PATH=", "FLOTILLA_CLIENT_DIR=", "FLOTILLA_TOKEN=", "PYTHONDONTWRITEBYTECODE=1",
	"PIP_NO_INDEX=1", "PIP_NO_CACHE_DIR=1", "PIP_DISABLE_PIP_VERSION_CHECK=1",
	"npm_config_prefer_offline=true", "npm_config_audit=false", "npm_config_fund=false", "npm_config_update_notifier=false",
}

// An installation is a package that a user has installed, with the workload as the user's program.
type installation struct {
	language    string
	source      string // the package's folder in the copy of the repository
	modules     string // the folder of the installed code
	interpreter string
	workload    string // the program's main file
}

type language struct {
	name string

	// install installs the package in source below dir, from that folder or from an archive.
	install func(t *testing.T, source, dir string, archive bool) *installation

	// test runs the package's own tests, and returns their output.
	test func(t *testing.T, in *installation, env ...string) string

	once          sync.Once
	installations []*installation
}

// installed returns the installation from the folder, and the installation from an archive.
func installed(t *testing.T, l *language) []*installation {
	l.once.Do(func() {
		for _, way := range []string{"folder", "archive"} {
			dir := filepath.Join(installDir, l.name+"-"+way)
			clone := filepath.Join(dir, "clone")
			copyFiles(t, root, clone, "clients/"+l.name, "kv/client/tuple/testdata")
			copyFiles(t, l.name, filepath.Join(dir, "app"), ".")
			l.installations = append(l.installations, l.install(t, filepath.Join(clone, "clients", l.name), dir, way == "archive"))
		}
	})
	require.Len(t, l.installations, 2, "an earlier test has failed to install the package")
	return l.installations
}

// copyFiles copies the paths without the files that git ignores, as a new clone would have them.
// pip and npm write to the folder that they install from, so they must not get the checkout.
func copyFiles(t *testing.T, from, to string, paths ...string) {
	list := run(t, from, nil, "git", append([]string{"ls-files", "--cached", "--others", "--exclude-standard"}, paths...)...)
	for name := range strings.Lines(list) {
		name = strings.TrimSuffix(name, "\n")
		content, err := os.ReadFile(filepath.Join(from, name))
		require.NoError(t, err)

		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(to, name), content, 0o644))
	}
}

// run runs a program in dir, and returns its output.
func run(t *testing.T, dir string, env []string, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*wait.Deadline)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = slices.Concat(cmd.Environ(), isolated, env)
	cmd.WaitDelay = wait.Deadline // a child of the program may keep the output open
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s in %s:\n%s", cmd, dir, out)
	return string(out)
}

// onlyMatch returns the single file that a pattern matches.
func onlyMatch(t *testing.T, pattern string) string {
	matches, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.Len(t, matches, 1, pattern)
	return matches[0]
}
