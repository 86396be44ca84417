package console

import (
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/flotillakv/flotilla/docs"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/manualpage"
)

// picturePolicy replaces the page's Content-Security-Policy for a picture. A drawing has its own
// style sheet, but may neither run a script nor load anything.
const picturePolicy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; sandbox"

// serveManual responds with the HTML of the page ?page=, which is a path below docs.
func serveManual(w http.ResponseWriter, r *http.Request) {
	html, err := renderPage(docs.Pages, r.URL.Query().Get("page"))
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, map[string]string{"html": html})
}

// servePicture responds with a picture of the manual, whose name is a path below docs.
func servePicture(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	picture, err := docs.Pages.ReadFile(name)
	if err != nil || isPage(name) {
		http.NotFound(w, r)
		return
	}

	w.Header().Set("Content-Security-Policy", picturePolicy)
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	_, _ = w.Write(picture) // or the caller has gone
}

func isPage(name string) bool { return path.Ext(name) == ".md" }

// renderPage converts a page to HTML whose links lead to the console's view of the manual.
func renderPage(pages fs.FS, name string) (string, error) {
	source, err := fs.ReadFile(pages, name)
	if err != nil || !isPage(name) {
		return "", errcode.New(errcode.NotFound, fmt.Sprintf("the manual of this release has no page %.100q", name))
	}

	address := func(file, anchor string) string {
		target, inDocs := strings.CutPrefix(file, "docs/")
		if info, err := fs.Stat(pages, target); !inDocs || err != nil || info.IsDir() {
			return ""
		}
		if isPage(target) {
			return "#/manual?page=" + target + "&section=" + anchor
		}
		return "manual/" + target
	}
	return manualpage.Convert("docs/"+name, source, manualpage.Options{IDPrefix: "manual-", Address: address})
}
