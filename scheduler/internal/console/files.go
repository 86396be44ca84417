package console

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// contentTypes replaces package mime, whose answers depend on the machine's configuration.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".png":  "image/png",
	".svg":  "image/svg+xml",
	".txt":  "text/plain; charset=utf-8",
}

// file is one file of the page.
type file struct {
	plain, gzipped []byte
	hash           string
}

// files returns the page's files by name. It compresses them at the first request, so that a
// process starts no slower for them.
var files = sync.OnceValue(func() map[string]file {
	all := make(map[string]file)
	names, _ := fs.Glob(dist, "dist/*.*") // the pattern is valid
	for _, name := range names {
		plain, _ := dist.ReadFile(name) // it is embedded
		var gzipped bytes.Buffer
		w, _ := gzip.NewWriterLevel(&gzipped, gzip.BestCompression) // the level is valid
		_, _ = w.Write(plain)                                       // a buffer accepts every write
		_ = w.Close()                                               // likewise
		sum := sha256.Sum256(plain)
		all[path.Base(name)] = file{plain, gzipped.Bytes(), fmt.Sprintf("%x", sum[:12])}
	}
	return all
})

// serveFile responds with a file of the page. A browser revalidates its copy at every load, so it
// shows the new page as soon as the member is upgraded.
func serveFile(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(r.PathValue("name"), "index.html")
	f, ok := files()[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	h, body, tag := w.Header(), f.plain, f.hash
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		body, tag = f.gzipped, tag+"-gzip"
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Content-Type", cmp.Or(contentTypes[path.Ext(name)], "application/octet-stream"))
	h.Set("ETag", `"`+tag+`"`)
	h.Set("Cache-Control", "no-cache")
	h.Set("Vary", "Accept-Encoding")
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
}

// acceptsGzip reports whether an Accept-Encoding header names gzip with a weight above zero.
func acceptsGzip(header string) bool {
	for choice := range strings.SplitSeq(strings.ToLower(header), ",") {
		if coding, weight, weighted := strings.Cut(strings.ReplaceAll(choice, " ", ""), ";q="); coding == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64) // a malformed weight counts as zero
			return !weighted || q > 0
		}
	}
	return false
}
