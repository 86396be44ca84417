package layout

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// avoided lists words that need a key, each with the field's term (docs/glossary.md).
var avoided = []struct{ pattern, use string }{
	{`whoever|somebody`, "a noun"},
	{`(?:says|tells) whether`, "reports whether"},
	{`wish(?:es)?`, "request or command"},
	{`for good`, "permanently"},
	{`anew`, "again"},
	{`out of service`, "quarantined"},
	{`hand(?:s|ed)? on`, "transfer or pass"},
	{`heirs?`, "eligible leader"},
	{`condemned|buried`, "removed"},
	{`reprieve`, "grace period"},
}

// releasedWording marks a line whose text programs may read, so that it must stay.
const releasedWording = "//released:"

// checkWording finds avoided words.
func checkWording(name, text string) (findings []string) {
	for _, word := range avoided {
		for _, m := range regexp.MustCompile(`\b(`+word.pattern+`)\b.*`).FindAllStringSubmatch(strings.ToLower(text), -1) {
			if !strings.Contains(m[0], releasedWording) {
				findings = append(findings, fmt.Sprintf("%s: %q: write %s for %q", name, m[0], word.use, m[1]))
			}
		}
	}
	return findings
}

var goFileName = regexp.MustCompile(`[\s(\x60]([a-z][\w/]*\.go)\b`)

// foreignFiles are files of Badger, ristretto and client-go that our texts cite.
var foreignFiles = []string{"levels.go", "z/mmap_windows.go", "client_batch.go"}

// checkFileNames finds mentions of Go files with which no path in files ends.
func checkFileNames(name, text string, files []string) (findings []string) {
	for _, m := range goFileName.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(foreignFiles, m[1]) && !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix("/"+f, "/"+m[1]) }) {
			findings = append(findings, fmt.Sprintf("%s names %s, which does not exist", name, m[1]))
		}
	}
	return findings
}

// TestWording reads all pages, and all Go files but tests.
func TestWording(t *testing.T) {
	var files []string
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, _ fs.DirEntry, err error) error {
		if path.Base(name) == "node_modules" {
			return fs.SkipDir
		}
		if ext := path.Ext(name); ext == ".go" || ext == ".md" {
			files = append(files, name)
		}
		return err
	})
	if err != nil || len(files) < 10 {
		t.Fatalf("found %d files: %v", len(files), err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			t.Fatal(err)
		}
		if name != "docs/operating.md" { // it keeps the headings of earlier releases
			reportAll(t, checkWording(name, string(text)))
		}
		reportAll(t, checkFileNames(name, string(text), files))
	}
}

func TestWordingOffendersAreFound(t *testing.T) {
	expect(t, checkWording("a.go", "// Whoever asks"), "a noun")
	expect(t, checkWording("a.go", "// theirs"), "")
	expect(t, checkWording("a.go", `"out of service" //released: a JSON value`), "")
	expect(t, checkFileNames("a.go", "see peer/b.go", []string{"raftstore/peer/b.go"}), "")
	expect(t, checkFileNames("a.go", "see peer/b.go", []string{"raftstore/b.go"}), "does not exist")
}
