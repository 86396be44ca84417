package readme

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Page is a Markdown file of the manual, or a README that users read.
type Page struct {
	Path string // from the root of the repository
	Text string
}

// Pages returns README.md, examples/README.md and the pages below docs, except for the decision
// records and the course.
func Pages(repository fs.FS) (pages []Page, err error) {
	err = fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && !holdsPages(name):
			return fs.SkipDir
		case path.Ext(name) != ".md", path.Dir(name) == "." && name != "README.md":
			return nil
		}
		text, err := fs.ReadFile(repository, name)
		pages = append(pages, Page{name, string(text)})
		return err
	})
	return pages, err
}

func holdsPages(dir string) bool {
	return slices.Contains([]string{".", "docs", "examples"}, dir) ||
		strings.HasPrefix(dir, "docs/") && dir != "docs/adr" && dir != "docs/labs"
}

var htmlComment = regexp.MustCompile(`(?s)<!--.*?-->`)

// Generated reports whether the page's first comment says that a program writes it.
func (p Page) Generated() bool {
	return strings.Contains(strings.ToLower(htmlComment.FindString(p.Text)), "generated")
}

// A part is what a test reads of a page: a heading, a comment on a line of its own, or a
// fenced block.
type part struct {
	line    int
	heading string
	comment string
	mark    string // of a block, such as "sh background"
	text    string // of a block
}

var parts = regexp.MustCompile("(?ms)^```([^\n]*)\n(.*?)^```$|^#+ ([^\n]*)$|^<!-- (.*?) -->$")

func findParts(page string) (found []part) {
	for _, m := range parts.FindAllStringSubmatchIndex(page, -1) {
		group := func(i int) string {
			if m[2*i] < 0 {
				return ""
			}
			return page[m[2*i]:m[2*i+1]]
		}
		line := 1 + strings.Count(page[:m[0]], "\n")
		found = append(found, part{line, group(3), group(4), strings.TrimSpace(group(1)), group(2)})
	}
	return found
}
