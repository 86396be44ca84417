package bulk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// Memo is a short text that outlasts a job, for its next run.
type Memo struct{ path string }

// Memo returns the memo of a subject, such as "destination", in the journal's directory. Jobs with
// an equal identity share it.
func (j *Journal[T]) Memo(subject string, identity ...string) Memo {
	return Memo{pathOf(j.Dir(), subject, fmt.Appendf(nil, "%q", identity))}
}

// Load returns the text, which is empty if none was stored.
func (m Memo) Load() (string, error) {
	text, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), unusable(err)
}

// Store replaces the text. It overwrites the old one in place, so a crash cannot leave the memo
// empty. REQUIRES: all texts of the memo have the same length, and fit a sector.
func (m Memo) Store(text string) error {
	f, err := os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return unusable(err)
	}
	_, err = f.WriteString(text)
	return unusable(errors.Join(err, f.Sync(), f.Close(), atomicfile.SyncDir(filepath.Dir(m.path))))
}
