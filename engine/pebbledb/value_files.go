package pebbledb

import (
	"context"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

const valueFileSuffix = ".blob"

// openValues opens a value file and checks its footer. It returns *engine.Corrupt if the file is
// missing or the footer is damaged. pebble 2.1.7 passes that error on, but panics if it finds
// either fault itself, in findOrCreateBlob.
func (f files) openValues(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, options...)
	if errors.Is(err, os.ErrNotExist) {
		return nil, &engine.Corrupt{Where: name, What: "the value file is missing"}
	} else if err != nil {
		return nil, err
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err == nil {
		_, err = blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{}) // it holds nothing but the file
	}
	if err == nil {
		return file, nil
	}
	_ = file.Close() // read-only
	if pebble.IsCorruptionError(err) {
		return nil, &engine.Corrupt{Where: name, What: "the value file is cut short, or its footer is damaged"}
	}
	return nil, err
}
