//go:build linux

package packages

import (
	"context"
	"flag"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/zip"

	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/tests/process"
)

var install = flag.Bool("install", false, "run go install on the last commit")

// TestModuleCanBeDownloaded checks the rules of go install without compiling: the names and sizes
// of the committed files, and the directives of go.mod.
func TestModuleCanBeDownloaded(t *testing.T) {
	mod, err := modfile.Parse("go.mod", []byte(read(t, repository+"/go.mod")), nil)
	require.NoError(t, err)
	require.Empty(t, mod.Replace)
	require.Empty(t, mod.Exclude)

	if exec.Command("git", "ls-files", "--error-unmatch", repository+"/go.mod").Run() != nil {
		t.Skip("only git knows which files belong to the module")
	}
	dir := t.TempDir()
	run(t, "git", "-C", repository, "checkout-index", "--all", "--prefix", dir+"/")
	checked, err := zip.CheckDir(dir)
	require.NoError(t, err)
	require.Contains(t, checked.Valid, dir+"/scheduler/internal/console/dist/app.js")
}

func TestGoInstall(t *testing.T) {
	if !*install {
		t.Skip("run make campaign NAME=go-install-test")
	}
	source, err := filepath.Abs(repository)
	require.NoError(t, err)
	dir, commit := t.TempDir(), run(t, "git", "rev-parse", "HEAD")
	run(t, "go", "mod", "download")

	// The recipe's first line sets url and revision, which come from the environment here.
	recipe := regexp.MustCompile("(?s)```sh\nurl=.*?\n(.*?)```").
		FindStringSubmatch(read(t, repository+"/docs/start/install.md"))
	require.NotNil(t, recipe, "the manual has no recipe for a git URL")

	// The module comes from git, and its dependencies from this machine's cache.
	run(t, "env", "-C", dir, "GOBIN="+dir, "GOMODCACHE="+dir+"/modules", "GOFLAGS=-trimpath -gcflags=all=-dwarf=false -modcacherw",
		"GONOPROXY=", "GOSUMDB=off", "GOPROXY=file://"+run(t, "go", "env", "GOMODCACHE")+"/cache/download",
		"url=file://"+source, "revision="+commit, "sh", "-euc", recipe[1])

	want := `^flotilla ` + release.Number() + `\+` + commit[:7] + `\ncommit +` + commit[:12]
	if run(t, "git", "tag", "--points-at", commit, "v[0-9]*") != "" {
		want = `^flotilla v\d`
	}
	require.Regexp(t, want, run(t, dir+"/flotilla", "version"))

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dev, err := process.StartDev(ctx, dir+"/flotilla", t.TempDir(), 1)
	require.NoError(t, err)
	defer dev.Kill()
	for page, file := range map[string]string{"": "index.html", "app.js": "app.js", "app.css": "app.css"} {
		response, err := http.Get("http://" + dev.Ready.Scheduler + "/console/" + page)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.True(t, string(body) == read(t, repository+"/scheduler/internal/console/dist/"+file), "the console's %s differs", file)
	}
}
