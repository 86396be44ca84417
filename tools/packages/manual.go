package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// documents selects the manual and the files that its readers need.
var documents = []string{"CHANGELOG.md", "LICENSE", "README.md", "SECURITY.md", "deploy", "docs", "examples", releaseList}

// needsSource matches the documents that are of no use without the rest of the source.
var needsSource = regexp.MustCompile(`^docs/(labs/|.*\.go$)`)

// sourceFiles lists the files below some paths. In a git repository, it leaves out untracked ones.
func sourceFiles(roots []string) (names []string, err error) {
	if _, err := os.Stat(".git"); err == nil {
		listed, err := output(exec.Command("git", append([]string{"ls-files", "-z", "--"}, roots...)...))
		return strings.Split(strings.TrimSuffix(listed, "\x00"), "\x00"), err
	}

	for _, root := range roots {
		err := fs.WalkDir(os.DirFS("."), root, func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				names = append(names, name)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// manual lists the documents. Its pages are copies without the links to files that stay behind.
func (b builder) manual() ([]file, error) {
	names, err := sourceFiles(documents)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, needsSource.MatchString)

	packaged := map[string]bool{}
	for _, name := range names {
		for ; name != "."; name = path.Dir(name) {
			packaged[name] = true
		}
	}

	var files []file
	for i, name := range names {
		source := name
		if path.Ext(name) == ".md" {
			text, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			source = filepath.Join(b.work, fmt.Sprintf("page-%d.md", i))
			if err := os.WriteFile(source, []byte(unlink(name, string(text), packaged)), 0o644); err != nil {
				return nil, err
			}
		}
		files = append(files, file{source, name, path.Join(docDir, path.Dir(name))})
	}
	return files, nil
}

// codeOrLink matches a relative link, with its label and file. It also matches code, so that
// nothing in there is taken for a link.
var codeOrLink = regexp.MustCompile("(?s)```.*?```|`[^`]*`|" + `!?\[([^\[\]]*)\]\(([^\s:#)]+)(?:#[^)]*)?\)`)

// unlink replaces each link to a file that is not packaged with the file's path in the source.
func unlink(page, text string, packaged map[string]bool) string {
	return codeOrLink.ReplaceAllStringFunc(text, func(match string) string {
		m := codeOrLink.FindStringSubmatch(match)
		label, target := m[1], path.Join(path.Dir(page), m[2])

		switch {
		case m[2] == "" || packaged[target]:
			return match
		case strings.Trim(label, "`") == target:
			return label + " (in the source)"
		default:
			return fmt.Sprintf("%s (`%s` in the source)", label, target)
		}
	})
}
