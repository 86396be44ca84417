package manual

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

const (
	indexFile = "docs/README.md"
	frontFile = "README.md"
)

// book holds the manual's files by their paths in the repository.
type book struct {
	pages    map[string]*page
	pictures map[string][]byte
}

// loadBook reads the manual from a file system whose root is the directory docs.
func loadBook(docs fs.FS) (*book, error) {
	b := &book{pages: map[string]*page{}, pictures: map[string][]byte{}}
	err := fs.WalkDir(docs, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(docs, name)
		b.add("docs/"+name, content)
		return err
	})
	return b, err
}

func (b *book) add(file string, content []byte) {
	if path.Ext(file) == ".md" {
		b.pages[file] = parsePage(file, content)
	} else {
		b.pictures[file] = content
	}
}

func (b *book) sortedPages() []*page {
	return slices.SortedFunc(maps.Values(b.pages), func(p, q *page) int { return strings.Compare(p.file, q.file) })
}

// shortName returns the name under which a page is listed, such as run/backup for
// docs/run/backup.md, and protocols for docs/protocols/README.md.
func shortName(file string) string {
	name := strings.TrimSuffix(strings.TrimPrefix(file, "docs/"), ".md")
	return strings.TrimSuffix(name, "/README")
}

// find returns the page that a user has named, and the anchor after the name, if any. It also
// accepts a relative link that the user has copied from another page.
func (b *book) find(typed string) (_ *page, anchor string, _ error) {
	name, anchor, _ := strings.Cut(typed, "#")
	name = strings.ToLower(shortName(strings.TrimLeft(name, "./")))

	var matches []*page
	var similar []string
	for _, p := range b.sortedPages() {
		full := strings.ToLower(p.name())
		switch {
		case full == name:
			return p, anchor, p.checkAnchor(anchor)
		case path.Base(full) == name:
			matches = append(matches, p)
		case name != "" && (strings.Contains(full, name) || strings.Contains(strings.ToLower(p.title()), name)):
			similar = append(similar, p.name())
		}
	}

	switch len(matches) {
	case 0:
		return nil, "", unknownPage(typed, similar)
	case 1:
		return matches[0], anchor, matches[0].checkAnchor(anchor)
	}

	var names []string
	for _, p := range matches {
		names = append(names, p.name())
	}
	return nil, "", command.Usage(fmt.Errorf("%q matches several pages; name one of %s", typed, strings.Join(names, ", ")))
}

func unknownPage(typed string, similar []string) error {
	advice := "flotilla manual for the list of pages, or flotilla manual --serve to search them"
	if len(similar) > 0 {
		advice = "flotilla manual " + strings.Join(similar, " or ")
	}
	return command.Advise(command.NotFound(fmt.Sprintf("page %q", typed)), advice)
}
