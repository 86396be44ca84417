package manualpage

import (
	"net/url"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// Repository is the address below which the repository's files can be read.
const Repository = "https://github.com/flotillakv/flotilla/blob/main/"

// Options adapts a page to the place where it is shown.
type Options struct {
	// IDPrefix keeps the ids of headings apart from those of the surrounding page.
	IDPrefix string

	// Address returns the address of a page or a picture, or "" if the caller does not have the file.
	Address func(file, anchor string) string
}

// Convert returns the HTML of the page whose path in the repository is file. Raw HTML in the source
// is left out, except for line breaks.
func Convert(file string, source []byte, o Options) (string, error) {
	page := Parse(source)

	for _, heading := range Descendants[*ast.Heading](page) {
		setAttribute(heading, "id", o.IDPrefix+Anchor(heading, source))
	}
	for _, raw := range Descendants[*ast.RawHTML](page) {
		if raw.Value.Value(source) == "<br>" {
			lineBreak := ast.NewText(literal(""))
			lineBreak.SetHardLineBreak(true)
			raw.Parent().InsertBefore(raw, lineBreak)
		}
	}

	// Images come before links, because a missing image becomes a link.
	for _, image := range Descendants[*ast.Image](page) {
		if address, inside := o.Resolve(file, image.Destination.Value(source)); inside {
			image.Destination = literal(address)
		} else {
			replaceWithLink(image)
		}
	}
	for _, link := range Descendants[*ast.Link](page) {
		address, inside := o.Resolve(file, link.Destination.Value(source))
		link.Destination = literal(address)
		if !inside {
			setAttribute(link, "target", "_blank")
		}
	}

	// By default, cells are aligned with inline styles, which the console's Content-Security-Policy
	// forbids.
	tables := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))

	var out strings.Builder
	err := html.New(html.WithExtensions(tables)).Render(&out, source, page)
	return out.String(), err
}

// literal returns a value in which Markdown's escapes and entities have no meaning.
func literal(s string) text.SingleLineValue {
	return text.NewSingleLineValue(s, text.IdentityDecoder)
}

func setAttribute(n ast.Node, name, value string) {
	n.SetAttribute(name, text.NewMultiLineValue(value, text.IdentityDecoder))
}

// Resolve returns the address for a link in the page from, and whether Address has provided it.
func (o Options) Resolve(from, destination string) (address string, inside bool) {
	file, anchor, ok := Target(from, destination)
	if !ok {
		return destination, false
	}
	if address := o.Address(file, anchor); address != "" {
		return address, true
	}
	return Repository + (&url.URL{Path: file, Fragment: anchor}).String(), false
}

// Target returns the repository's file to which a link in the page from leads. It reports false
// for a link to another site.
func Target(from, destination string) (file, anchor string, ok bool) {
	to, err := url.Parse(destination)
	if err != nil || to.IsAbs() || to.Host != "" {
		return "", "", false
	}
	if to.Path == "" {
		return from, to.Fragment, true
	}
	return path.Join(path.Dir(from), to.Path), to.Fragment, true
}

// replaceWithLink turns an image into a link with its description, so that the page loads nothing
// from another site.
func replaceWithLink(image *ast.Image) {
	link := ast.NewLink(image.Destination)
	for image.HasChildren() {
		link.AppendChild(image.FirstChild())
	}

	image.Parent().ReplaceChild(image, link)
}
