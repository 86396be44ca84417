package manual

import (
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/yuin/goldmark/v2/ast"

	"github.com/flotillakv/flotilla/internal/manualpage"
)

// chapter is a second-level heading of the index, with its subsections.
type chapter struct {
	title  string
	groups []group
}

// group holds the links below one heading. The title is empty for the links that directly follow
// the chapter's heading.
type group struct {
	title   string
	entries []entry
}

// entry is a link of the index.
type entry struct {
	label       string
	destination string // as the index has it
	page        *page  // nil if the link leaves the manual
}

// chapters returns the outline of the index. Only links in lists count.
func (b *book) chapters() []chapter {
	var chapters []chapter
	for _, s := range b.pages[indexFile].sections {
		g := group{entries: b.entries(s)}
		switch {
		case s.level == 2:
			chapters = append(chapters, chapter{title: s.title})
		case s.level > 2:
			g.title = s.title
		}

		if len(chapters) > 0 && len(g.entries) > 0 {
			last := &chapters[len(chapters)-1]
			last.groups = append(last.groups, g)
		}
	}
	return slices.DeleteFunc(chapters, func(c chapter) bool { return len(c.groups) == 0 })
}

func (b *book) entries(s section) []entry {
	index := b.pages[indexFile]

	var entries []entry
	for _, block := range s.blocks {
		if block.Kind() != ast.KindList {
			continue
		}
		for _, link := range manualpage.Descendants[*ast.Link](block) {
			e := entry{label: index.plainText(link), destination: link.Destination.Value(index.source)}
			file, _, _ := manualpage.Target(indexFile, e.destination)
			e.page = b.pages[file]
			e.label = e.capitalizedLabel()
			entries = append(entries, e)
		}
	}
	return entries
}

// capitalizedLabel adapts a link from the middle of a sentence, such as "the glossary", to a menu.
// The page's title knows best whether its first word is a name like etcd.
func (e entry) capitalizedLabel() string {
	first, size := utf8.DecodeRuneInString(e.label)
	switch {
	case !unicode.IsLower(first):
		return e.label
	case e.page != nil:
		return e.page.title()
	default:
		return string(unicode.ToUpper(first)) + e.label[size:]
	}
}

// pages returns the chapter's pages in the order of the index.
func (c chapter) pages() []*page {
	var pages []*page
	for _, g := range c.groups {
		for _, e := range g.entries {
			if e.page != nil && !slices.Contains(pages, e.page) {
				pages = append(pages, e.page)
			}
		}
	}
	return pages
}
