package layout

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestEveryPackageTellsWhatItIsFor requires a package comment, in any file, that begins as godoc
// expects.
func TestEveryPackageTellsWhatItIsFor(t *testing.T) {
	fset := token.NewFileSet()
	docs := map[string]string{} // directory to package comment
	dirs := map[string]bool{}
	for name, file := range goFiles(t, fset) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		dir := path.Dir(name)
		dirs[dir] = true
		if file.Doc != nil && !ast.IsGenerated(file) {
			docs[dir] = file.Doc.Text()
		}
	}
	for dir := range dirs {
		switch doc := docs[dir]; {
		case doc == "":
			t.Errorf("%s has no package comment", dir)
		case !strings.HasPrefix(doc, "Package ") && !strings.HasPrefix(doc, "Command "):
			t.Errorf("the package comment of %s does not begin with %q", dir, "Package "+path.Base(dir))
		}
	}
}

func TestLinksAndTablesOfPages(t *testing.T) {
	pages := 0
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "testdata" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(name, ".md") {
			return nil
		}
		pages++
		text, err := os.ReadFile(name)
		reportAll(t, checkLinks(name, string(text)))
		reportAll(t, checkTables(name, string(text)))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if pages == 0 {
		t.Fatal("no page found: the check checks nothing")
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fenced  = regexp.MustCompile("(?ms)^```.*?^```")
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// checkLinks finds links to files and headings that do not exist. Links to the web are not
// followed.
func checkLinks(name, text string) (findings []string) {
	for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		target, part, _ := strings.Cut(m[1], "#")
		if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
			continue
		}
		there, err := text, error(nil)
		if file := filepath.Join(filepath.Dir(name), filepath.FromSlash(target)); part != "" && target != "" {
			var page []byte
			page, err = os.ReadFile(file)
			there = string(page)
		} else if target != "" {
			_, err = os.Stat(file)
		}
		if err != nil || part != "" && !hasHeading(there, part) {
			findings = append(findings, fmt.Sprintf("%s: link to %s, which does not exist", name, m[1]))
		}
	}
	return findings
}

var unlinked = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// hasHeading reports whether a page has the heading that a link names, as GitHub names it.
func hasHeading(page, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		if strings.ReplaceAll(unlinked.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}
