package manualpage

import (
	"net/url"
	"path"
	"strings"

	"github.com/yuin/goldmark/ast"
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
		heading.SetAttributeString("id", []byte(o.IDPrefix+Anchor(heading)))
	}
	for _, raw := range Descendants[*ast.RawHTML](page) {
		if string(raw.Segments.Value(source)) == "<br>" {
			lineBreak := ast.NewText()
			lineBreak.SetHardLineBreak(true)
			raw.Parent().InsertBefore(raw.Parent(), raw, lineBreak)
		}
	}

	// Images come before links, because a missing image becomes a link.
	for _, image := range Descendants[*ast.Image](page) {
		if address, inside := o.Resolve(file, string(image.Destination)); inside {
			image.Destination = []byte(address)
		} else {
			replaceWithLink(image)
		}
	}
	for _, link := range Descendants[*ast.Link](page) {
		address, inside := o.Resolve(file, string(link.Destination))
		link.Destination = []byte(address)
		if !inside {
			link.SetAttributeString("target", "_blank")
		}
	}

	var html strings.Builder
	err := newMarkdown().Renderer().Render(&html, source, page)
	return html.String(), err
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
	link := ast.NewLink()
	link.Destination = image.Destination
	for image.HasChildren() {
		link.AppendChild(link, image.FirstChild())
	}

	image.Parent().ReplaceChild(image.Parent(), image, link)
}
