package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	gomodule "golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites"
)

const root = "../../.."

var student = flag.Bool("student", false, "build and grade a student's module")

func derived(t *testing.T, source, solution string) files {
	in, err := read(os.DirFS(source))
	require.NoError(t, err)
	out, err := derive(in, solution)
	require.NoError(t, err)
	return out
}

func TestTheModuleIsWholeAndHoldsNoSolution(t *testing.T) {
	out := derived(t, root, "")
	exists, steps, points := map[string]bool{}, map[string]bool{}, 0
	for name := range out {
		for ; name != "."; name = path.Dir(name) {
			exists[name] = true
		}
	}
	for _, lab := range suites.All {
		for _, step := range lab.Steps {
			part, _, _ := strings.Cut(step.ID, ".")
			assert.Contains(t, string(out[texts+"lab"+part+".md"]), step.ID, "the text names each step")
			steps[step.ID], points = true, points+step.Points
		}
	}
	assert.Equal(t, 150, points)
	links, gaps := regexp.MustCompile(`\]\(([^)#:]+)[)#]`), regexp.MustCompile(judge.GapPanic+`(\S+): (write|add)`)
	for name, data := range out {
		assert.NotRegexp(t, "solutions/|wrong/|(^|labs/)reference/", name)
		if strings.HasPrefix(name, copied) {
			continue
		}
		assert.False(t, bytes.Contains(data, []byte(product+"/"+labs)), "%s imports the course from the product", name)
		if path.Ext(name) == ".md" {
			for _, m := range links.FindAllSubmatch(data, -1) {
				assert.True(t, exists[path.Join(path.Dir(name), string(m[1]))], "%s links to %s", name, m[1])
			}
		}
		for _, m := range gaps.FindAllSubmatch(data, -1) {
			assert.True(t, steps[string(m[1])], "%s has a gap of step %s", name, m[1])
		}
	}
}

func TestNoTextLinksToASolution(t *testing.T) {
	in, err := read(os.DirFS(root))
	require.NoError(t, err)
	spoiler := regexp.MustCompile(`\S*labs/(solutions|reference|wrong)\b\S*`)
	for name, text := range in {
		if strings.HasPrefix(name, texts) && name != texts+"instructors.md" {
			assert.Empty(t, spoiler.FindAllString(string(text), -1), "%s: name the student's file as plain code, such as `lab2/log.go`", name)
			for _, m := range labFile.FindAllSubmatch(text, -1) {
				assert.True(t, in[labs+"solutions/"+string(m[1])] != nil, "%s names %s, which does not exist", name, m[1])
			}
		}
	}

	assert.Contains(t, string(derived(t, root, "")[texts+"lab9d.md"]), "[`lab9/split.go`](../../lab9/split.go)")
}

func TestTheModuleHasEveryEmbeddedFile(t *testing.T) {
	module := fstest.MapFS{}
	for name, data := range derived(t, root, "") {
		module[name] = &fstest.MapFile{Data: data}
	}

	embeds := regexp.MustCompile(`(?m)^\s*//go:embed (.+)`)
	for name, file := range module {
		for _, m := range embeds.FindAllSubmatch(file.Data, -1) {
			for pattern := range strings.FieldsSeq(string(m[1])) {
				found, err := module.Glob(path.Join(path.Dir(name), strings.TrimPrefix(pattern, "all:")))
				require.NoError(t, err)
				assert.NotEmpty(t, found, "%s embeds %s, which the function read leaves out", name, pattern)
			}
		}
	}
}

func TestStrayFilesStayOut(t *testing.T) {
	in, err := read(fstest.MapFS{"class/ada/lab5/a.go": {}, "notes.md": {}, "raft/.a.go": {}, "raft/a.go": {Data: []byte("\ufeffa\r\n")}})
	require.NoError(t, err)
	assert.Equal(t, files{"raft/a.go": []byte("a\n")}, in)
}

func TestNoWorkIsOverwritten(t *testing.T) {
	dir := t.TempDir()
	mine := filepath.Join(dir, "go.mod")
	require.NoError(t, os.WriteFile(mine, nil, 0o600))
	assert.ErrorContains(t, generate(root, dir, ""), "is not empty")
	assert.ErrorContains(t, generate(root, mine, ""), "choose another directory")
	assert.ErrorContains(t, generate(dir, t.TempDir(), ""), "is not the root of Flotilla's source")
	assert.ErrorContains(t, generate(root, t.TempDir(), "wrong"), "choose reference or solutions")
}

// TestAsAStudent makes a module from the source as a module proxy packs it, and runs its commands.
func TestAsAStudent(t *testing.T) {
	if !*student {
		t.Skip("SKIPPED: make course runs this")
	}
	source, dir := packaged(t), filepath.Join(t.TempDir(), "Ada's course")
	out, err := command(source, "make", "starter", "DIR="+dir)
	require.NoError(t, err, out)
	require.NoError(t, os.RemoveAll(source))
	shareBuildCache(t, dir)

	for _, step := range grades(t, dir, false) {
		assert.Equal(t, judge.Unwritten, step.Verdict, step.Reason)
		assert.Regexp(t, `^TODO \S+: write \S+\n  in \S+ at lab\d/\w+\.go:\d+`, step.Reason)
	}
	out, err = command(dir, "make", "my-flotilla", "my-store")
	require.NoError(t, err, out)

	replaceWork(t, dir, "reference")
	began := time.Now()
	grades(t, dir, true, "PARALLEL=4") // the steps on real time mostly wait
	t.Logf("the reference passes every step in %v", time.Since(began).Round(time.Second))

	borrower := "package lab9\n\nimport _ \"" + product + "/raftstore\"\n" // its reference is the plain store
	require.NoError(t, os.WriteFile(filepath.Join(dir, "lab9", "borrower.go"), []byte(borrower), 0o600))
	for _, step := range grades(t, dir, false, "STRICT=1") {
		assert.EqualValues(t, "borrowed", step.Verdict)
	}
}

// TestAsAStudentWhoIsStuck grades parts that are handed out solved, while the later parts are unwritten.
func TestAsAStudentWhoIsStuck(t *testing.T) {
	if !*student {
		t.Skip("SKIPPED: make course runs this")
	}
	dir := t.TempDir()
	require.NoError(t, generate(root, dir, ""))
	shareBuildCache(t, dir)

	// Each module solves one more part of labs 2 and 9. Only the parts that are new are graded.
	var solved []string
	for _, added := range []string{"2a,9a,0,1,4,5,6,7,8", "2b,9b,6b", "2c,9c", "2d,9d,3a", "3b", "2e"} {
		solved = append(solved, added)
		replaceWork(t, dir, strings.Join(solved, ","))

		out, err := command(dir, "make", append(strings.Split("lab"+strings.ReplaceAll(added, ",", ",lab"), ","), "STRICT=1")...)
		require.NoError(t, err, out)
		assert.Contains(t, out, "\n0 of 0 points\n")
	}

	replaceWork(t, dir, strings.Join(parts, ","))
	out, err := command(dir, "make", "lab3c.1", "lab3c.2", "my-store")
	require.NoError(t, err, out)
}

// replaceWork gives a module the labs and the Makefile of a starter with another SOLUTION.
func replaceWork(t *testing.T, dir, solution string) {
	for _, lab := range suites.All {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, lab.Name)))
		require.NoError(t, os.Mkdir(filepath.Join(dir, lab.Name), 0o700))
	}
	for name, data := range derived(t, root, solution) {
		if name == "Makefile" || strings.HasPrefix(path.Dir(name), "lab") {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		}
	}
}

// shareBuildCache puts a student's module and its copy of the product into one workspace. A module's
// version is a part of the key in the build cache. In a workspace the copy has no version, like this
// checkout, so its packages are not compiled again.
func shareBuildCache(t *testing.T, dir string) {
	// The workspace would hide a requirement or a checksum that the student's module lacks.
	out, err := command(dir, "go", "list", "-deps", "-test", "./...")
	require.NoError(t, err, out)

	out, err = command(dir, "go", "work", "init", ".", copied)
	require.NoError(t, err, out)
}

// packaged returns a directory of read-only files without version control.
func packaged(t *testing.T) (dir string) {
	version, scratch := gomodule.Version{Path: product, Version: "v0.1.0"}, t.TempDir()
	var archive bytes.Buffer
	require.NoError(t, zip.CreateFromDir(&archive, version, withoutIgnored(t)))
	file, dir := filepath.Join(scratch, "source.zip"), filepath.Join(scratch, "source")
	require.NoError(t, os.WriteFile(file, archive.Bytes(), 0o600))
	require.NoError(t, zip.Unzip(dir, version, file))
	return dir
}

// withoutIgnored returns the source without the files that git ignores. The output of builds and
// tests can exceed the largest size of a module.
func withoutIgnored(t *testing.T) (dir string) {
	names, err := command(root, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil || names == "" {
		return root // the source came without git
	}
	dir = t.TempDir()
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		data, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but not committed yet
		}
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	return dir
}

func command(dir, name string, args ...string) (string, error) {
	c := exec.Command(name, args...)
	c.Dir, c.Env = dir, append(os.Environ(), "MAKEFLAGS=")
	out, err := c.CombinedOutput()
	return string(out), err
}

func grades(t *testing.T, dir string, passes bool, variables ...string) []judge.Result {
	out, err := command(dir, "make", append([]string{"grade"}, variables...)...)
	require.Equal(t, passes, err == nil, out)
	data, err := os.ReadFile(filepath.Join(dir, "results", "grade.json"))
	require.NoError(t, err, out)
	var report struct{ Steps []judge.Result }
	require.NoError(t, json.Unmarshal(data, &report))
	require.NotEmpty(t, report.Steps)
	return report.Steps
}
