package console

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"github.com/flotillakv/flotilla/docs"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// repository has the files that the manual links to, and that are not embedded.
const repository = "https://github.com/flotillakv/flotilla/blob/main/"

// serveManual responds with the HTML of the page ?page=, which is a path below docs.
func serveManual(w http.ResponseWriter, r *http.Request) {
	html, err := renderPage(docs.Pages, r.URL.Query().Get("page"))
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, map[string]string{"html": html})
}

// renderPage converts a page to HTML. Raw HTML in its source is left out, except for line breaks.
func renderPage(pages fs.FS, name string) (string, error) {
	source, err := fs.ReadFile(pages, name)
	if err != nil {
		return "", errcode.New(errcode.NotFound, fmt.Sprintf("the manual of this release has no page %.100q", name))
	}

	// By default, cells are aligned with inline styles, which the Content-Security-Policy forbids.
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	markdown := goldmark.New(goldmark.WithExtensions(tables), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	ids := parser.NewContext(parser.WithIDs(headingIDs{}))
	page := markdown.Parser().Parse(text.NewReader(source), parser.WithContext(ids))

	var images []*ast.Image
	_ = ast.Walk(page, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // it returns no error
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Link:
			redirectLink(n, pages, name)
		case *ast.Image:
			images = append(images, n)
		case *ast.RawHTML:
			if string(n.Segments.Value(source)) == "<br>" {
				lineBreak := ast.NewText()
				lineBreak.SetHardLineBreak(true)
				n.Parent().InsertBefore(n.Parent(), n, lineBreak)
			}
		}
		return ast.WalkContinue, nil
	})

	for _, image := range images {
		redirectLink(replaceWithLink(image), pages, name)
	}

	var html strings.Builder
	err = markdown.Renderer().Render(&html, source, page)
	return html.String(), err
}

// replaceWithLink turns an image into a link with its description, because images are not embedded.
func replaceWithLink(image *ast.Image) *ast.Link {
	link := ast.NewLink()
	link.Destination = image.Destination
	for image.HasChildren() {
		link.AppendChild(link, image.FirstChild())
	}

	image.Parent().ReplaceChild(image.Parent(), image, link)
	return link
}

// redirectLink points a link of the page from at the console's view of the manual. A link that
// leaves the manual opens in a new tab instead.
func redirectLink(link *ast.Link, pages fs.FS, from string) {
	if to, err := url.Parse(string(link.Destination)); err == nil && !to.IsAbs() {
		page := from
		if to.Path != "" {
			page = path.Join(path.Dir(from), to.Path)
		}
		if info, err := fs.Stat(pages, page); err == nil && !info.IsDir() {
			link.Destination = []byte("#/manual?page=" + page + "&section=" + to.Fragment)
			return
		}

		to.Path = path.Join("docs", page)
		link.Destination = []byte(repository + to.String())
	}
	link.SetAttributeString("target", "_blank")
}

// headingIDs counts the headings by their anchors, which it derives as GitHub does. A prefix keeps
// the ids apart from the console's own.
type headingIDs map[string]int

var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// Generate implements parser.IDs.
func (seen headingIDs) Generate(heading []byte, _ ast.NodeKind) []byte {
	anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(string(heading)), ""), " ", "-")
	earlier := seen[anchor]
	seen[anchor]++

	if earlier > 0 {
		anchor = fmt.Sprint(anchor, "-", earlier)
	}
	return []byte("manual-" + anchor)
}

// Put implements parser.IDs. No heading of the manual names its own id.
func (headingIDs) Put([]byte) {}
