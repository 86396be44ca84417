package pebbledb

import (
	"fmt"
	"github.com/cockroachdb/pebble/v2/vfs"
	"strings"

	"github.com/pkg/errors"
)

// Break has the engine notice a storage failure.
func (e *Engine) Break() { e.events().BackgroundError(errors.New("planted")) }

// Dump prints every stored entry and the format version.
func (e *Engine) Dump() (string, error) {
	var s strings.Builder
	fmt.Fprintf(&s, "format major version %d\n", e.db.FormatMajorVersion())
	it, err := e.db.NewIter(nil)
	if err != nil {
		return "", err
	}
	for ok := it.First(); ok; ok = it.Next() {
		fmt.Fprintf(&s, "%q = %q\n", it.Key(), it.Value())
	}
	return s.String(), it.Close()
}

// MakeTablesOf sets how large ingested tables become.
func (e *Engine) MakeTablesOf(bytes int) { e.tableBytes = bytes }

// RenderLog is what the logger makes of a message.
func RenderLog(format string, args ...any) string { return render(format, args) }

// Release gives up the files of an engine that has failed, or not.
func (e *Engine) Release() {
	if e.Close() != nil {
		_ = e.db.Close()
		_ = e.lock.Close()
	}
}

// Files is the file system that pebble gets.
func Files(fs vfs.FS) vfs.FS { return files{FS: fs} }

// MostCompactions returns how many compactions pebble may run at once.
func (e *Engine) MostCompactions() int {
	options := e.opts.pebble(e)
	defer options.Cache.Unref()
	_, most := options.CompactionConcurrencyRange()
	return most
}
