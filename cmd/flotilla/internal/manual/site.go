package manual

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

//go:embed dist
var dist embed.FS

// buildSite returns the files of the static site.
func buildSite(b *book, release string) (siteFiles, error) {
	files := siteFiles{}
	assets, _ := fs.Glob(dist, "dist/*") // the pattern is valid
	for _, name := range assets {
		files[path.Base(name)], _ = dist.ReadFile(name) // the file is embedded
	}
	for file, picture := range b.pictures {
		files[b.sitePath(file)] = picture
	}

	l, err := newLayout(b, release)
	if err != nil {
		return nil, err
	}
	for file, p := range b.pages {
		if files[b.sitePath(file)], err = l.render(p); err != nil {
			return nil, fmt.Errorf("convert %s: %w", file, err)
		}
	}

	files["search-index.js"], err = searchIndex(b)
	return files, err
}

// sitePath returns where the site has a file of the repository, or "" if the site lacks the file.
func (b *book) sitePath(file string) string {
	name := strings.TrimPrefix(file, "docs/")
	if _, ok := b.pictures[file]; ok {
		return name
	}

	switch {
	case b.pages[file] == nil:
		return ""
	case file == indexFile && b.pages[frontFile] != nil:
		return "contents.html"
	case path.Base(name) == "README.md":
		return path.Join(path.Dir(name), "index.html")
	default:
		return strings.TrimSuffix(name, ".md") + ".html"
	}
}

func fragment(anchor string) string {
	if anchor == "" {
		return ""
	}
	return "#" + anchor
}

// searchIndex returns the text of all sections, for console/src/site/search.ts. It is a script
// instead of JSON, because a page that is opened as a file may not fetch other files.
func searchIndex(b *book) ([]byte, error) {
	type indexed struct {
		Page    string `json:"page"`
		Heading string `json:"heading"`
		Address string `json:"address"`
		Text    string `json:"text"`
	}

	var sections []indexed
	for _, p := range b.sortedPages() {
		for i, s := range p.sections {
			address := b.sitePath(p.file)
			if i > 0 {
				address += fragment(s.anchor)
			}
			sections = append(sections, indexed{p.title(), s.title, address, p.plainText(s.blocks...)})
		}
	}

	encoded, err := json.Marshal(sections)
	return fmt.Appendf(nil, "window.manualSections = %s;\n", encoded), err
}
