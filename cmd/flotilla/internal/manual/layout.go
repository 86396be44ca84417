package manual

import (
	"bytes"
	_ "embed"
	"html/template"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/manualpage"
)

//go:embed layout.html
var layoutHTML string

// layout surrounds each page with the site's navigation.
type layout struct {
	book     *book
	release  string
	template *template.Template
	chapters []chapter
	order    []*page // for the links to the previous and the next page
}

// view is the data of layout.html.
type view struct {
	Title          string
	Release        string
	Root           string // the relative path from the page to the site's root
	Source         string
	Index          link
	Menu           []menuChapter
	Contents       []contentsLink
	Article        template.HTML
	Previous, Next *link
}

type link struct {
	Label, Address   string
	Current, Outside bool
}

type menuChapter struct {
	Title  string
	Open   bool
	Groups []menuGroup
}

type menuGroup struct {
	Title string
	Links []link
}

type contentsLink struct {
	Label, Anchor string
	Level         int
}

func newLayout(b *book, release string) (*layout, error) {
	t, err := template.New("page").Parse(layoutHTML)
	if err != nil {
		return nil, err
	}

	l := &layout{book: b, release: release, template: t, chapters: b.chapters()}
	for _, c := range l.chapters {
		for _, p := range c.pages() {
			if !slices.Contains(l.order, p) {
				l.order = append(l.order, p)
			}
		}
	}
	return l, nil
}

func (l *layout) render(p *page) ([]byte, error) {
	root := strings.Repeat("../", strings.Count(l.book.sitePath(p.file), "/"))
	links := manualpage.Options{Address: func(file, anchor string) string {
		if target := l.book.sitePath(file); target != "" {
			return root + target + fragment(anchor)
		}
		return ""
	}}
	article, err := manualpage.Convert(p.file, p.source, links)
	if err != nil {
		return nil, err
	}

	v := view{
		Title:    p.title(),
		Release:  l.release,
		Root:     root,
		Source:   manualpage.Repository + p.file,
		Index:    link{Label: "All pages", Address: links.Address(indexFile, ""), Current: p.file == indexFile},
		Menu:     l.menu(p, links),
		Contents: contents(p),
		Article:  template.HTML(article), // the converter has escaped the text, and omitted raw HTML
	}

	if position := slices.Index(l.order, p); position >= 0 {
		v.Previous, v.Next = l.linkAt(position-1, links), l.linkAt(position+1, links)
	}

	var html bytes.Buffer
	err = l.template.Execute(&html, v)
	return html.Bytes(), err
}

// linkAt returns a link to the page at a position of the reading order, or nil beyond its ends.
func (l *layout) linkAt(position int, links manualpage.Options) *link {
	if position < 0 || position >= len(l.order) {
		return nil
	}
	p := l.order[position]
	return &link{Label: p.title(), Address: links.Address(p.file, "")}
}

// menu returns the navigation. The current page's chapter is open, or else the first chapter.
func (l *layout) menu(current *page, links manualpage.Options) []menuChapter {
	open := max(0, slices.IndexFunc(l.chapters, func(c chapter) bool { return slices.Contains(c.pages(), current) }))

	var menu []menuChapter
	for i, c := range l.chapters {
		shown := menuChapter{Title: c.title, Open: i == open}
		for _, g := range c.groups {
			group := menuGroup{Title: g.title}
			for _, e := range g.entries {
				address, inside := links.Resolve(indexFile, e.destination)
				group.Links = append(group.Links, link{e.label, address, e.page == current, !inside})
			}
			shown.Groups = append(shown.Groups, group)
		}
		menu = append(menu, shown)
	}
	return menu
}

// contents returns the page's table of contents.
func contents(p *page) []contentsLink {
	var links []contentsLink
	for _, s := range p.sections {
		if s.level == 2 || s.level == 3 {
			links = append(links, contentsLink{s.title, s.anchor, s.level})
		}
	}
	return links
}
