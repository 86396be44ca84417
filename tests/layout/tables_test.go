package layout

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var tableRule = regexp.MustCompile(`^\|[ :]*-`)

// checkTables finds rows without a header, which Markdown shows as a paragraph of pipes. A table ends
// at the first line that is not a row, so a stray line leaves the rest without a header.
func checkTables(name, text string) (findings []string) {
	lines := strings.Split(fenced.ReplaceAllString(text, "")+"\n", "\n")
	inTable := false
	for i, line := range lines {
		isRow := strings.HasPrefix(line, "|")
		if isRow && !inTable && !tableRule.MatchString(lines[i+1]) {
			findings = append(findings, fmt.Sprintf("%s: the table that begins with %.60q has no header", name, line))
		}
		inTable = isRow
	}
	return findings
}

func TestBrokenTablesAreFound(t *testing.T) {
	const table = "| a |\n| --- |\n| 1 |\n"
	expect(t, checkTables("a.md", table+"\n```\n| code\n```\n"), "")
	expect(t, checkTables("a.md", table+"- stray\n| 2 |"), "has no header")
}

func TestArchitectureListsEveryInternalPackage(t *testing.T) {
	page := readPage(t, os.DirFS(root), "docs/architecture.md")
	_, table, found := strings.Cut(page, "| group | packages |")
	if !found {
		t.Fatal("docs/architecture.md has no table of the internal packages")
	}
	table, _, _ = strings.Cut(table, "\n\n")

	for _, group := range []string{"", "rpc", "testkit"} {
		entries, err := os.ReadDir(path.Join(root, "internal", group))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			name := path.Join(group, entry.Name())
			listed := strings.Contains(table, "`"+name+"`") || strings.Contains(table, "`"+name+"/")
			if entry.IsDir() && !listed {
				t.Errorf("internal/%s is missing from the table in docs/architecture.md", name)
			}
		}
	}
}
