//go:build linux

package packages

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
)

const (
	repository = "../.."
	built      = repository + "/bin/packages"
	patience   = 2 * time.Minute
)

var (
	platforms = flag.String("platforms", "", "test bin/packages, which was built for these platforms")
	roles     = []string{"scheduler", "store", "gateway"}
)

// asCommand is the variable that makes the test binary act as flotilla.
const asCommand = "PACKAGES_AS_FLOTILLA"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		cli.Main(cli.Options{})
	}
	m.Run()
}

func needPackages(t *testing.T) {
	if *platforms == "" {
		t.Skip("run make campaign NAME=packages-test")
	}
	t.Parallel()
}

// hostPackage returns the path of this machine's package with an extension.
func hostPackage(t *testing.T, extension string) string {
	arch := runtime.GOARCH
	switch extension {
	case "rpm":
		arch = run(t, "uname", "-m")
	case "tar.gz":
		arch = "linux_" + arch
	}
	found, err := filepath.Glob(built + "/flotilla*" + arch + "." + extension)
	require.NoError(t, err)
	require.Len(t, found, 1)
	return found[0]
}

// run returns the output of a command that must succeed.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", cmd, out)
	return strings.TrimSpace(string(out))
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}
