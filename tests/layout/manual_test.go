package layout

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

// checkPage finds a page of the manual that the index does not list. name is relative to docs.
func checkPage(name, index string) (findings []string) {
	if name != "README.md" && !strings.Contains(index, "]("+name+")") {
		findings = append(findings, fmt.Sprintf("docs/%s is missing from the index, docs/README.md", name))
	}
	return findings
}

// TestPagesAreListed also prints the length of every page.
func TestPagesAreListed(t *testing.T) {
	docs := os.DirFS(path.Join(root, "docs"))
	index := readPage(t, docs, "README.md")
	for _, pattern := range []string{"*.md", "start/*.md", "build/*.md", "run/*.md", "repair/*.md", "reference/*.md"} {
		names, err := fs.Glob(docs, pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, name := range names {
			t.Logf("%-32s %d words", name, len(strings.Fields(readPage(t, docs, name))))
			reportAll(t, checkPage(name, index))
		}
	}
}

func TestUnlistedPagesAreFound(t *testing.T) {
	const index = "[A](use/a.md)"
	expect(t, checkPage("use/a.md", index), "")
	expect(t, checkPage("use/b.md", index), "missing from the index")
}

func readPage(t *testing.T, dir fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(dir, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
