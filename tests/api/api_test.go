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

// documented matches a change in a package that the manual offers to programs.
var documented = regexp.MustCompile(`^(\./|package ` + regexp.QuoteMeta(module) + `/)(kv/client(/lock|/tuple)?|backup|embedded|testcluster|` +
	`gateway|security|raft|scheduler/admin(/keyspaceadmin|/accessadmin)?|proto/(gateway|feed|topology)pb)[.:]`)

// manual has the patterns of the files that show Go names to users.
var manual = []string{
	"README.md", "docs/start/*.md", "docs/build/*.md", "docs/run/*.md", "docs/repair/*.md", "docs/reference/*.md", "examples/*/*.go",
}

// introduced has the patterns of the packages whose comments and examples belong to the manual.
var introduced = []string{"kv/client", "kv/client/*", "backup", "embedded", "testcluster", "gateway", "raft"}

func TestDocumentedNamesOfTheRelease(t *testing.T) {
	requireRelease(t)
	released, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	run(t, root, "git", "archive", "-o", archive, *release)
	run(t, released, "tar", "-xf", archive)

	for _, change := range unannounced(t, released, root) {
		t.Errorf("%s; the released manual shows this name: keep it, or name it in an upgrade step of the changelog", change)
	}
}

// The same comparison runs on two small modules, of which the second makes each kind of change once.
func TestPlantedChangesAreFound(t *testing.T) {
	requireRelease(t)
	before := writeModule(t, map[string]string{
		"kv/client": "const Limit = 1; type Key struct{ N int }; func (*Key) Changed() {}; func Gone() {}; func Announced() {}; func Unshown() {}",
		"backup":    "",
		"kv/raw":    "func Gone() {}",
	})
	after := writeModule(t, map[string]string{
		"kv/client": "const Limit = 2; type Key struct{ N int; B []byte }; func (*Key) Changed(int) {}; func New() {}",
		"kv/raw":    "",
		"etcd/new":  "",
	})
	const history = "`Gone` is new.\n"
	writeFile(t, before, "README.md", "`backup`, client.Limit, client.Key, key.Changed, client.Gone, client.Announced and client.UnshownKey")
	writeFile(t, before, "CHANGELOG.md", history)
	writeFile(t, after, "CHANGELOG.md", "Replace `Announced` by `New`.\n"+history)

	found := unannounced(t, before, after)
	wanted := []string{"client.Key: old is comparable", "client.(*Key).Changed: changed", "client.Gone: removed", "backup: removed"}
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

// compare returns the incompatible changes that apidiff finds between the modules in two directories.
func compare(t *testing.T, before, after string) string {
	t.Helper()
	apidiff := strings.TrimSpace(run(t, root, "go", "tool", "-modfile=tools/go.mod", "-n", "apidiff"))
	names := filepath.Join(t.TempDir(), "names")
	run(t, before, apidiff, "-m", "-w", names, module)
	return run(t, after, apidiff, "-m", "-incompatible", names, module)
}

// unannounced returns the incompatible changes of names that the manual in the directory before
// shows, unless the new lines of the changelog have those names.
func unannounced(t *testing.T, before, after string) (changes []string) {
	t.Helper()
	shown := read(t, before, manual...)
	for _, dir := range introduced {
		shown += read(t, before, dir+"/doc.go", dir+"/example*_test.go")
	}
	announced := newLines(read(t, before, "CHANGELOG.md"), read(t, after, "CHANGELOG.md"))

	for line := range strings.Lines(compare(t, before, after)) {
		change := strings.TrimPrefix(strings.TrimSpace(line), "- ")
		subject, what, _ := strings.Cut(change, ": ")

		// A constant may get another value, and the interface of a gRPC service another method.
		if !documented.MatchString(change) || what == "added" || strings.HasPrefix(what, "value changed") {
			continue
		}

		name := regexp.QuoteMeta(subject[strings.LastIndexAny(subject, "./")+1:])
		isShown := regexp.MustCompile("[.`[/]" + name + `\b`).MatchString(shown)
		isAnnounced := regexp.MustCompile(`\b` + name + `\b`).MatchString(announced)
		if isShown && !isAnnounced {
			changes = append(changes, change)
		}
	}
	return changes
}

// newLines returns the lines of the text after that the text before lacks.
func newLines(before, after string) string {
	old := strings.Split(before, "\n")
	isOld := func(line string) bool { return slices.Contains(old, line) }
	return strings.Join(slices.DeleteFunc(strings.Split(after, "\n"), isOld), "\n")
}

// read returns the text of all files in dir that match the patterns.
func read(t *testing.T, dir string, patterns ...string) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			all.WriteString(string(text) + "\n")
		}
	}
	return all.String()
}

// writeModule creates a module with the given declarations by package.
func writeModule(t *testing.T, packages map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, dir, "go.mod", "module "+module+"\ngo 1.27\n")
	for name, declarations := range packages {
		writeFile(t, filepath.Join(dir, name), "p.go", "package "+filepath.Base(name)+"\n"+declarations)
	}
	return dir
}

func writeFile(t *testing.T, dir, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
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
