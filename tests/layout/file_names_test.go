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

var goFileName = regexp.MustCompile(`[\s(\x60]([a-z][\w/]*\.go)\b`)

// foreignFiles are files of Badger, ristretto and client-go that our texts cite.
var foreignFiles = []string{"levels.go", "z/mmap_windows.go", "client_batch.go"}

// checkFileNames finds mentions of Go files with which no path in files ends. A page may also name a
// file that its reader saves.
func checkFileNames(name, text string, files []string) (findings []string) {
	for _, m := range goFileName.FindAllStringSubmatch(text, -1) {
		if strings.Contains(text, "<!-- file: "+m[1]+" -->") {
			continue
		}
		if !slices.Contains(foreignFiles, m[1]) && !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix("/"+f, "/"+m[1]) }) {
			findings = append(findings, fmt.Sprintf("%s names %s, which does not exist", name, m[1]))
		}
	}
	return findings
}

// TestNamedFilesExist reads all pages, and all Go files but tests.
func TestNamedFilesExist(t *testing.T) {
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
		reportAll(t, checkFileNames(name, string(text), files))
	}
}

func TestMissingFilesAreFound(t *testing.T) {
	expect(t, checkFileNames("a.go", "see peer/b.go", []string{"raftstore/peer/b.go"}), "")
	expect(t, checkFileNames("a.go", "see peer/b.go", []string{"raftstore/b.go"}), "does not exist")
}
