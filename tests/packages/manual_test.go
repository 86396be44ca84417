//go:build linux

package packages

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	codeBlock    = regexp.MustCompile("(?s)```.*?```")
	relativeLink = regexp.MustCompile(`\]\(([^\s:#)]+)[#)]`)
)

// requireManual checks that dir has the manual, and every file that a page links to.
func requireManual(t *testing.T, dir string) {
	t.Helper()
	require.Contains(t, read(t, dir+"/docs/README.md"), "](reference/")
	require.FileExists(t, dir+"/docs/repair/troubleshoot.md")

	var dead []string
	for page := range strings.SplitSeq(run(t, "find", dir, "-name", "*.md"), "\n") {
		for _, m := range relativeLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, page), ""), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				dead = append(dead, strings.TrimPrefix(page, dir)+": "+m[1])
			}
		}
	}
	require.Empty(t, dead, "these links lead nowhere")
}
