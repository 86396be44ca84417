package manualpage

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

func newMarkdown() goldmark.Markdown {
	// By default, cells are aligned with inline styles, which the console's Content-Security-Policy
	// forbids.
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	return goldmark.New(goldmark.WithExtensions(tables), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
}

// Parse returns a page's syntax tree, in which every heading has an [Anchor].
func Parse(source []byte) ast.Node {
	ids := parser.NewContext(parser.WithIDs(headingIDs{}))
	return newMarkdown().Parser().Parse(text.NewReader(source), parser.WithContext(ids))
}

// Anchor returns the name by which links refer to a heading.
func Anchor(heading *ast.Heading) string {
	id, _ := heading.AttributeString("id")
	anchor, _ := id.([]byte)
	return string(anchor)
}

// Descendants returns the nodes of type T at or below root, in the order of the text.
func Descendants[T ast.Node](root ast.Node) []T {
	var found []T
	if n, ok := root.(T); ok {
		found = append(found, n)
	}
	for child := root.FirstChild(); child != nil; child = child.NextSibling() {
		found = append(found, Descendants[T](child)...)
	}
	return found
}

// headingIDs counts the headings by their anchors, which it derives as GitHub does.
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
	return []byte(anchor)
}

// Put implements parser.IDs. No heading of the manual names its own id.
func (headingIDs) Put([]byte) {}
