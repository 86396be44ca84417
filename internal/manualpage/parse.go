package manualpage

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
)

// Parse returns a page's syntax tree, in which every heading has an [Anchor].
func Parse(source []byte) ast.Node {
	return parser.New(
		parser.WithExtensions(extension.NewTableParser()),
		parser.WithAutoHeadingID(), parser.WithIDGenerator(githubAnchors{}),
	).Parse(source)
}

// Anchor returns the name by which links refer to a heading.
func Anchor(heading *ast.Heading, source []byte) string {
	id, _ := heading.Attribute("id")
	return id.Value(source)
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

// githubAnchors derives an anchor from a heading as GitHub does. The parser numbers repeated ones.
type githubAnchors struct{}

var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// Generate implements parser.IDGenerator.
func (githubAnchors) Generate(heading []byte, _ ast.NodeKind) []byte {
	return []byte(strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(string(heading)), ""), " ", "-"))
}
