package manual

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/manualpage"
)

// page is one Markdown file.
type page struct {
	file     string // the path in the repository
	source   []byte // without comments
	tree     ast.Node
	sections []section
}

// section is a heading, and what follows it up to the next heading of any level.
type section struct {
	level  int
	title  string
	anchor string
	start  int // the offset of the heading's line in the source
	blocks []ast.Node
}

func parsePage(file string, source []byte) *page {
	source = withoutComments(source)
	p := &page{file: file, source: source, tree: manualpage.Parse(source)}

	for n := p.tree.FirstChild(); n != nil; n = n.NextSibling() {
		if heading, ok := n.(*ast.Heading); ok && len(heading.Source()) > 0 {
			p.sections = append(p.sections, section{
				level:  heading.Level,
				title:  p.plainText(heading),
				anchor: manualpage.Anchor(heading, source),
				start:  lineStart(source, heading.Source()[0].Start),
			})
		} else if len(p.sections) > 0 {
			last := &p.sections[len(p.sections)-1]
			last.blocks = append(last.blocks, n)
		}
	}
	return p
}

// withoutComments removes the HTML comments with which pages instruct their tests. It parses the
// page, because a comment in a code block must stay.
func withoutComments(source []byte) []byte {
	var kept []byte
	next := 0
	for _, block := range manualpage.Descendants[*ast.HTMLBlock](manualpage.Parse(source)) {
		if block.HTMLBlockKind != ast.HTMLBlockKind2 {
			continue
		}
		lines := block.Value.Segments()
		kept = append(kept, source[next:lineStart(source, lines[0].Start)]...)
		next = lines[len(lines)-1].Stop

		// A comment between two blank lines takes one of them along.
		afterBlank := len(kept) == 0 || bytes.HasSuffix(kept, []byte("\n\n"))
		if afterBlank && bytes.HasPrefix(source[next:], []byte("\n")) {
			next++
		}
	}
	return append(kept, source[next:]...)
}

func lineStart(source []byte, offset int) int {
	return bytes.LastIndexByte(source[:offset], '\n') + 1
}

func (p *page) name() string { return shortName(p.file) }

func (p *page) title() string {
	if len(p.sections) == 0 {
		return p.name()
	}
	return p.sections[0].title
}

// plainText returns the words of some nodes, without markup and on one line.
func (p *page) plainText(nodes ...ast.Node) string {
	var words strings.Builder
	for _, root := range nodes {
		for _, n := range manualpage.Descendants[ast.Node](root) {
			if _, isBlock := n.(ast.BlockNode); isBlock || n.Kind() == ast.KindRawHTML {
				words.WriteByte(' ')
			}
			switch n := n.(type) {
			case *ast.CodeBlock:
				words.WriteString(n.Value.Str(p.source))
			case *ast.CodeSpan:
				words.WriteString(n.Value.Value(p.source))
			case *ast.Text:
				words.WriteString(n.Value.Value(p.source))
				if n.SoftLineBreak() || n.HardLineBreak() {
					words.WriteByte(' ')
				}
			}
		}
	}
	return strings.Join(strings.Fields(words.String()), " ")
}

func (p *page) sectionIndex(anchor string) int {
	return slices.IndexFunc(p.sections, func(s section) bool { return s.anchor == anchor })
}

// checkAnchor returns an error unless anchor is empty or names a section.
func (p *page) checkAnchor(anchor string) error {
	if anchor == "" || p.sectionIndex(anchor) >= 0 {
		return nil
	}
	missing := command.NotFound(fmt.Sprintf("section %q of page %s", anchor, p.name()))
	return command.Advise(missing, "flotilla manual "+p.name()+" for the whole page")
}

// markdown returns the source of a section with its subsections, or of the page if no section has
// that anchor.
func (p *page) markdown(anchor string) string {
	i := p.sectionIndex(anchor)
	if i < 0 {
		return string(p.source)
	}

	end := len(p.source)
	for _, later := range p.sections[i+1:] {
		if later.level <= p.sections[i].level {
			end = later.start
			break
		}
	}
	return strings.TrimRight(string(p.source[p.sections[i].start:end]), "\n") + "\n"
}
