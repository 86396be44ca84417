package manual

import (
	"encoding/json"
	"io/fs"
	"net/url"
	"os"
	"path"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark/v2/ast"
	"golang.org/x/net/html"

	"github.com/flotillakv/flotilla/internal/manualpage"
)

const repositoryRoot = "../../../.."

// writtenSite is what a browser finds in the site's files.
type writtenSite struct {
	targets map[string]bool     // files, and files with their anchors
	links   map[string][]string // by the file that has them
}

func readSite(t *testing.T, directory string) writtenSite {
	site := writtenSite{map[string]bool{}, map[string][]string{}}
	files := os.DirFS(directory)
	require.NoError(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		site.targets[name] = true
		if path.Ext(name) == ".html" {
			site.readPage(t, name, string(content))
		} else if name == "search-index.js" {
			site.readIndex(t, name, string(content))
		}
		return err
	}))
	return site
}

func (site writtenSite) readPage(t *testing.T, name, content string) {
	document, err := html.Parse(strings.NewReader(content))
	require.NoError(t, err)
	for n := range document.Descendants() {
		for _, a := range n.Attr {
			switch a.Key {
			case "id":
				assert.False(t, site.targets[name+"#"+a.Val], "%s has the id %s twice", name, a.Val)
				site.targets[name+"#"+a.Val] = true
			case "href", "src":
				site.links[name] = append(site.links[name], a.Val)
			}
		}
	}
}

func (site writtenSite) readIndex(t *testing.T, name, script string) {
	var sections []struct{ Address string }
	require.NoError(t, json.NewDecoder(strings.NewReader(script[strings.Index(script, "["):])).Decode(&sections))
	require.Greater(t, len(sections), 300)
	for _, s := range sections {
		site.links[name] = append(site.links[name], s.Address)
	}
}

func TestEveryLinkOfTheSiteResolves(t *testing.T) {
	for name, flags := range map[string][]string{"binary": nil, "make site": {"--front-page", repositoryRoot + "/README.md"}} {
		t.Run(name, func(t *testing.T) {
			directory := t.TempDir()
			code, _, stderr := run(append(flags, "--write-site", directory)...)
			require.Zero(t, code, stderr)

			site := readSite(t, directory)
			require.Greater(t, len(site.links), 50)

			dead := map[string]string{} // one page for each link, because the menu is on all pages
			for from, links := range site.links {
				for _, link := range links {
					if !site.resolves(from, link) {
						dead[link] = from
					}
				}
			}
			for link, from := range dead {
				t.Errorf("%s links to %s", from, link)
			}
		})
	}
}

func (site writtenSite) resolves(from, link string) bool {
	to, err := url.Parse(link)
	if err != nil || link == "" {
		return false
	}

	if strings.HasPrefix(link, manualpage.Repository) {
		file, _, _ := strings.Cut(strings.TrimPrefix(link, manualpage.Repository), "#")
		_, err := os.Stat(path.Join(repositoryRoot, file))
		return err == nil
	}
	if to.IsAbs() {
		return true
	}

	// A path from the server's root would fail on GitHub Pages, which serves the site below a prefix.
	if path.IsAbs(to.Path) {
		return false
	}
	target := from
	if to.Path != "" {
		target = path.Join(path.Dir(from), to.Path)
	}
	return site.targets[target+fragment(to.Fragment)]
}

// The converter turns a missing picture into a link, which the test of the links would accept.
func TestEveryPictureIsEmbedded(t *testing.T) {
	b, err := options{frontPage: repositoryRoot + "/README.md"}.load()
	require.NoError(t, err)
	files, err := buildSite(b, "1.2.3")
	require.NoError(t, err)

	const logos = 1
	for file, p := range b.pages {
		shown := strings.Count(string(files[b.sitePath(file)]), "<img ") - logos
		assert.Equal(t, len(manualpage.Descendants[*ast.Image](p.tree)), shown, "%s has a picture that docs/embed.go lacks", file)
	}
}

func TestTheMenuFollowsTheIndex(t *testing.T) {
	index := "# Manual\n\n- [Early](a.md)\n\n## Empty\n\n## Run\n\nSee [this](a.md).\n\n- [A `1`](a.md) and [the b](b.md#x): text\n\n" +
		"### More\n\n- [changelog](../CHANGELOG.md)\n"
	b, err := loadBook(fstest.MapFS{"README.md": {Data: []byte(index)}, "a.md": {}, "b.md": {Data: []byte("# etcd's b\n")}})
	require.NoError(t, err)

	require.Equal(t, []chapter{{"Run", []group{
		{"", []entry{{"A 1", "a.md", b.pages["docs/a.md"]}, {"etcd's b", "b.md#x", b.pages["docs/b.md"]}}},
		{"More", []entry{{"Changelog", "../CHANGELOG.md", nil}}},
	}}}, b.chapters())
}
