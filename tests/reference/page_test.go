package reference

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is the root of the source tree.
const root = "../.."

var update = flag.Bool("update", false, "rewrite the pages in docs/reference")

// page is a Markdown page that is being generated.
type page struct{ text strings.Builder }

func newPage(title string) *page {
	p := &page{}
	p.printf("<!-- Generated from the code by `make reference`. Do not edit. -->")
	p.printf("# %s", title)
	return p
}

// printf adds a block, such as a heading or a paragraph.
func (p *page) printf(format string, args ...any) {
	fmt.Fprintf(&p.text, "%s\n\n", strings.TrimSpace(fmt.Sprintf(format, args...)))
}

// prose is like printf for the text of a raw string literal, in which ´ stands for a backquote.
func (p *page) prose(format string, args ...any) {
	p.printf(strings.ReplaceAll(format, "´", "`"), args...)
}

// table adds a table. Its cells are Markdown, and may contain line breaks and vertical bars.
func (p *page) table(header []string, rows [][]string) {
	line := func(cells []string) {
		for _, cell := range cells {
			fmt.Fprintf(&p.text, "| %s ", strings.ReplaceAll(strings.Join(strings.Fields(cell), " "), "|", `\|`))
		}
		p.text.WriteString("|\n")
	}
	line(header)
	p.text.WriteString(strings.Repeat("| --- ", len(header)) + "|\n")
	for _, row := range rows {
		line(row)
	}
	p.text.WriteString("\n")
}

// check compares the page with the file of this name in docs/reference. With -update it writes the
// file instead, unless the test has already failed.
func (p *page) check(t *testing.T, name string) {
	t.Helper()
	file, want := filepath.Join(root, "docs", "reference", name), strings.TrimSpace(p.text.String())+"\n"
	if t.Failed() {
		return
	}
	if *update {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
		return
	}
	const advice = "docs/reference/%s differs from the code: run `make reference` (go test ./tests/reference -update)"
	have, err := os.ReadFile(file)
	require.NoError(t, err, advice, name)
	// Git on Windows may have changed the line ends.
	haveLines, wantLines := strings.Split(strings.ReplaceAll(string(have), "\r\n", "\n"), "\n"), strings.Split(want, "\n")
	for i := range min(len(haveLines), len(wantLines)) {
		if haveLines[i] != wantLines[i] {
			t.Fatalf(advice+"\nline %d of the page: %s\nfrom the code: %s", name, i+1, haveLines[i], wantLines[i])
		}
	}
	require.Equal(t, len(wantLines), len(haveLines), advice, name)
}

// code formats text as code; it returns "" for "".
func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}
