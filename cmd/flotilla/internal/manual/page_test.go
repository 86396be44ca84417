package manual

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyCommentsAreRemoved(t *testing.T) {
	for source, want := range map[string]string{
		"<!-- generated -->\n\n# A\n":               "# A\n",
		"a\n\n<!-- x -->\n<!-- y\nz -->\n\nb\n":     "a\n\nb\n",
		"a\n<!-- x -->\n\nb\n":                      "a\n\nb\n",
		"- a\n\n  <!-- x -->\n  b\n":                "- a\n\n  b\n",
		"a\n\n<!-- x -->":                           "a\n\n",
		"<!-- x -->\n```\n<!-- y -->\n\n\nz\n```\n": "```\n<!-- y -->\n\n\nz\n```\n",
	} {
		assert.Equal(t, want, string(withoutComments([]byte(source))))
	}
}

func TestASectionIncludesItsSubsections(t *testing.T) {
	p := parsePage("docs/a.md", []byte("# A\n\n## B\n\n```sh\n# no heading\n```\n\n### C\n\nc\n\n## D\n\nd\n"))
	assert.Equal(t, "## B\n\n```sh\n# no heading\n```\n\n### C\n\nc\n", p.markdown("b"))
	assert.Equal(t, "## D\n\nd\n", p.markdown("d"))
}

func TestPlainTextHasNoMarkup(t *testing.T) {
	p := parsePage("docs/a.md", []byte("# A\n\n**b**\n[c](d.md) \\* &lt; `\\*`\n\n| e | f |\n| - | - |\n| g<br>h | i |\n\n```sh\nj\n```\n"))
	assert.Equal(t, `b c * < \* e f g h i j`, p.plainText(p.sections[0].blocks...))
}
