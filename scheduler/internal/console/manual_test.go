package console

import (
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/docs"
	"github.com/flotillakv/flotilla/internal/manualpage"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// renderManual returns the HTML of all pages by name.
func renderManual(t *testing.T) map[string]string {
	pages := make(map[string]string)
	require.NoError(t, fs.WalkDir(docs.Pages, ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && isPage(name) {
			pages[name], err = renderPage(docs.Pages, name)
		}
		return err
	}))
	return pages
}

func hasSection(html, anchor string) bool { return strings.Contains(html, ` id="manual-`+anchor+`"`) }

func TestEveryFindingHasItsRemedy(t *testing.T) {
	pages := renderManual(t)
	for _, k := range finding.Kinds {
		page, anchor, _ := strings.Cut(strings.TrimPrefix(k.Manual, "docs/"), "#")
		assert.True(t, hasSection(pages[page], anchor), "%s does not exist", k.Manual)
	}
}

func TestLinksWithinTheManualFindTheirSections(t *testing.T) {
	link := regexp.MustCompile(`href="#/manual\?page=([^&]+)&amp;section=([^"]+)"`)
	pages, links := renderManual(t), 0
	for name, html := range pages {
		for _, m := range link.FindAllStringSubmatch(html, -1) {
			assert.True(t, hasSection(pages[m[1]], m[2]), "%s links to %s#%s", name, m[1], m[2])
			links++
		}
	}
	require.NotZero(t, links)
}

func TestMarkdownIsAdaptedToTheConsole(t *testing.T) {
	for source, want := range map[string]string{
		"## The `max_ts`, again":     `id="manual-the-max_ts-again"`,
		"# A\n# A":                   `id="manual-a-1"`,
		"[x](#here)":                 `<a href="#/manual?page=run/a.md&amp;section=here">`,
		"[x](../repair/b.md)":        `<a href="#/manual?page=repair/b.md&amp;section=">`,
		"[x](../../kv/doc.go#L3)":    `<a href="` + manualpage.Repository + `kv/doc.go#L3" target="_blank">`,
		"[x](https://example.com)":   `<a href="https://example.com" target="_blank">`,
		"[x](javascript:alert(1))":   `<a href=""`,
		"| a |\n| --: |\n| b<br>c |": `<td align="right">b<br>`,
		"<script>alert(1)</script>":  "<!-- raw HTML omitted -->",
	} {
		html, err := renderPage(fstest.MapFS{"run/a.md": {Data: []byte(source)}, "repair/b.md": {}}, "run/a.md")
		require.NoError(t, err)
		assert.Contains(t, html, want)
	}
}

func TestOnlyPagesOfTheManualAreServed(t *testing.T) {
	require.Equal(t, http.StatusOK, ask(Options{}, "GET", "/console/manual?page=README.md").Code)
	for _, page := range []string{"", "reference", "embed.go", "../README.md", "missing.md", "console.png"} {
		w := ask(Options{}, "GET", "/console/manual?page="+page)
		require.Equal(t, http.StatusNotFound, w.Code, page)
		require.Contains(t, w.Body.String(), "has no page")
	}
}

func TestAMissingPictureBecomesALink(t *testing.T) {
	html, err := renderPage(fstest.MapFS{"run/a.md": {Data: []byte("![A *new* chart](a.svg)")}}, "run/a.md")
	require.NoError(t, err)
	require.Regexp(t, `<a href="`+manualpage.Repository+`docs/run/a.svg"[^>]*>A <em>new</em> chart`, html)
}

func TestPicturesAreServed(t *testing.T) {
	image := regexp.MustCompile(`<img src="([^"]+)"`)
	pictures := 0
	for name, html := range renderManual(t) {
		for _, m := range image.FindAllStringSubmatch(html, -1) {
			w := ask(Options{}, "GET", "/console/"+m[1])
			assert.Equal(t, http.StatusOK, w.Code, "%s shows %s", name, m[1])
			assert.Contains(t, w.Header().Get("Content-Type"), "image/")
			assert.Equal(t, picturePolicy, w.Header().Get("Content-Security-Policy"))
			pictures++
		}
	}
	require.NotZero(t, pictures)

	for _, name := range []string{"", "README.md", "reference", "missing.svg"} {
		assert.Equal(t, http.StatusNotFound, ask(Options{}, "GET", "/console/manual/"+name).Code, name)
	}
}
