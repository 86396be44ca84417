package api

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var release = flag.String("release", "", "the commit to compare with; `make api` names the last release")

const (
	root   = "../.."
	module = "github.com/flotillakv/flotilla"
)

// addedPackages lists the importable packages that the last release does not have.
var addedPackages = []string{}

// promised matches a change in a package that the manual offers to programs.
var promised = regexp.MustCompile(`^(\./|package ` + regexp.QuoteMeta(module) + `/)(kv/client(/lock|/tuple)?|backup|embedded|testcluster|` +
	`gateway|security|raft|scheduler/admin(/keyspaceadmin|/accessadmin)?|proto/(gateway|feed|topology)pb)[.:]`)

func TestExportedNamesOfTheRelease(t *testing.T) {
	requireRelease(t)
	released, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	run(t, root, "git", "archive", "-o", archive, *release)
	run(t, released, "tar", "-xf", archive)
	for _, change := range forbidden(compare(t, released, root)) {
		t.Error(change)
	}
}

// The same comparison runs on two small modules, of which the second breaks each rule once.
func TestPlantedChangesAreFound(t *testing.T) {
	requireRelease(t)
	before := writeModule(t, map[string]string{
		"kv/client":   "const Limit = 1; type Locator interface{ A() }; type Key struct{ N int }; func Gone() {}",
		"kv/raw":      "func Gone() {}",
		"internal/in": "func Gone() {}",
		"tests/gone":  "",
	})
	after := writeModule(t, map[string]string{
		"kv/client":       "const Limit = 2; type Locator interface{ A(); B() }; type Key struct{ N int; B []byte }; func New() {}",
		"kv/raw":          "",
		"internal/in":     "",
		"kv/internal/new": "",
		"examples/new":    "",
		"attic":           "",
	})
	found := forbidden(compare(t, before, after))
	wanted := []string{"client.Limit: value changed", "client.Locator.B: added", "client.Key: old is comparable", "client.Gone: removed", "attic: added"}
	for _, text := range wanted {
		require.Contains(t, strings.Join(found, "\n"), text)
	}
	require.Len(t, found, len(wanted))
}

func requireRelease(t *testing.T) {
	t.Helper()
	if *release == "" {
		t.Skip("SKIPPED: no -release; `make api` runs this")
	}
}

// compare returns apidiff's report on the modules in two directories.
func compare(t *testing.T, before, after string) string {
	t.Helper()
	apidiff := strings.TrimSpace(run(t, root, "go", "tool", "-modfile=tools/go.mod", "-n", "apidiff"))
	names := filepath.Join(t.TempDir(), "names")
	run(t, before, apidiff, "-m", "-w", names, module)
	return run(t, after, apidiff, "-m", names, module)
}

var (
	notPromised  = regexp.MustCompile(`^(\./|package ` + regexp.QuoteMeta(module) + `/)(tests|kv/tests|examples)/`)
	addedPackage = regexp.MustCompile(`^package ` + regexp.QuoteMeta(module) + `/(\S+): added$`)
)

// forbidden returns the changes in a report that must not be released, each with what to do.
func forbidden(report string) (changes []string) {
	compatible := false
	for line := range strings.SplitSeq(report, "\n") {
		change, isChange := strings.CutPrefix(line, "- ")
		switch {
		case !isChange:
			compatible = compatible || line == "Compatible changes:"
		case notPromised.MatchString(change):
		case compatible:
			if m := addedPackage.FindStringSubmatch(change); m != nil && !slices.Contains(addedPackages, m[1]) {
				changes = append(changes, change+"; move it under internal/, or list it in addedPackages if it is meant for users")
			}
		case promised.MatchString(change):
			changes = append(changes, change+"; released programs may depend on it: keep it, and add a new name beside it")
		}
	}
	return changes
}

// writeModule creates a module with the given declarations by package.
func writeModule(t *testing.T, packages map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module "+module+"\ngo 1.27\n"), 0o644))
	for name, declarations := range packages {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name), 0o755))
		source := "package " + filepath.Base(name) + "\n" + declarations
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "p.go"), []byte(source), 0o644))
	}
	return dir
}

// run runs a command in dir, and returns its standard output.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s: %s", cmd, &stderr)
	return string(out)
}
