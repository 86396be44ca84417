package manual

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// markerFile shows that a directory has an earlier copy of the site, which may be overwritten.
const markerFile = ".flotilla-manual"

// siteFiles holds the contents of the site's files by their paths.
type siteFiles map[string][]byte

// ServeHTTP implements http.Handler.
func (files siteFiles) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if strings.HasSuffix(r.URL.Path, "/") {
		name += "index.html"
	}

	content, ok := files[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}

// write writes the site to a directory. It deletes nothing, not even the pages of an older release.
func (files siteFiles) write(directory string) error {
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(directory)
	if err != nil {
		return err
	}
	defer root.Close()

	names := slices.Sorted(maps.Keys(files))
	if _, err := root.Lstat(markerFile); err != nil {
		for _, name := range names {
			if _, err := root.Lstat(name); err == nil {
				taken := fmt.Errorf("%s exists, and the site would overwrite it", filepath.Join(directory, name))
				return command.Advise(taken, "a new or empty directory")
			}
		}
	}

	// The marker comes first, so that an interrupted command can be repeated.
	note := "flotilla manual --write-site may overwrite its files in this directory.\n"
	if err := root.WriteFile(markerFile, []byte(note), 0o644); err != nil {
		return fmt.Errorf("write the site to %s: %w", directory, err)
	}
	for _, name := range names {
		err := root.MkdirAll(path.Dir(name), 0o755)
		if err == nil {
			err = root.WriteFile(name, files[name], 0o644)
		}
		if err != nil {
			return fmt.Errorf("write the site to %s: %w", directory, err)
		}
	}
	return nil
}
