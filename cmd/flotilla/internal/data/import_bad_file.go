package data

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// badFile is the file of bad rows. It is created with the first of them.
//
// The bad rows of a round are synced before the round's checkpoint, which has the file's size. A run
// that continues cuts the file to that size, and so neither repeats nor loses a row.
type badFile struct {
	path    string
	file    *os.File
	regular bool
}

// nameBadFile sets the default of --bad-file.
func (im *importer) nameBadFile(s *fileSource) error {
	switch {
	case !im.skipBad || im.badPath != "":
	case s.regular:
		im.badPath = strings.TrimSuffix(s.name, filepath.Ext(s.name)) + ".bad." + s.Layout.Format
	default:
		return command.Usage(errors.New("with a pipe, --skip-bad needs --bad-file"))
	}
	return nil
}

// openBadFile makes the file fit the checkpoint. It never replaces a file that this import has not
// written, because that may be the only copy of other rows.
func (j *importJob) openBadFile(s *fileSource) (*badFile, error) {
	if !j.skipBad {
		return new(badFile), nil
	}
	path, err := filepath.Abs(j.badPath)
	if err != nil {
		return nil, err
	}
	own, size := j.saved.BadFile == path, int64(0)
	info, err := os.Stat(path)
	b := &badFile{path: path, regular: err != nil || info.Mode().IsRegular()}
	if err == nil && b.regular {
		size = info.Size()
	}
	switch {
	case err == nil && os.SameFile(info, s.info):
		return nil, command.Usage(errors.New("--bad-file is the input itself"))
	case j.saved.BadBytes > 0 && (!own || b.regular && size < j.saved.BadBytes):
		return nil, cannotContinue("it needs its file of bad rows as it was, " + j.saved.BadFile)
	case !own && size > 0:
		return nil, command.Advise(command.NotMet(j.badPath+" exists already, and may hold the bad rows of another import"), "remove it, or name another with --bad-file")
	case size > 0 && j.saved.BadBytes == 0:
		err = os.Remove(path)
	case size > j.saved.BadBytes:
		err = os.Truncate(path, j.saved.BadBytes)
	default:
		err = nil
	}
	j.saved.BadFile = path
	return b, err
}

func (b *badFile) append(rows []byte) (err error) {
	if len(rows) == 0 {
		return nil
	}
	if b.file == nil {
		b.file, err = os.OpenFile(b.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		_ = atomicfile.SyncDir(filepath.Dir(b.path)) // not every directory can be synced
	}
	if err == nil {
		_, err = b.file.Write(rows)
	}
	if err == nil && b.regular {
		err = b.file.Sync()
	}
	if err != nil {
		return command.Advise(fmt.Errorf("cannot keep the bad rows: %w", err), "--bad-file with a file that can be written")
	}
	return nil
}

func (b *badFile) close() {
	if b.file != nil {
		_ = b.file.Close() // every write was synced
	}
}
