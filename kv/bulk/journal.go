package bulk

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// Journal holds records of type T. Append is safe for concurrent use.
type Journal[T any] struct {
	mu   sync.Mutex
	file *os.File
	lock io.Closer
}

// StateDirHelp describes the directory of journals in the help of a flag.
const StateDirHelp = "directory for the state that lets an interrupted command continue (default $XDG_STATE_HOME/flotilla or ~/.local/state/flotilla)"

// DefaultStateDir returns the user's state directory for Flotilla.
func DefaultStateDir() (string, error) {
	if dir := os.Getenv("XDG_STATE_HOME"); dir != "" {
		return filepath.Join(dir, "flotilla"), nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".local", "state", "flotilla"), err
}

// CreateStateDir creates a state directory if it is missing, and returns it. An empty dir means the
// user's default.
func CreateStateDir(dir string) (_ string, err error) {
	if dir == "" {
		dir, err = DefaultStateDir()
	}
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	return dir, unusable(err)
}

// OpenJournal locks the journal of a job, and returns the records of its earlier runs. An empty dir means
// the user's default. The job is a word such as "backup". Runs with an equal identity, which is
// compared as JSON, share a journal.
func OpenJournal[T any](dir, job string, identity ...any) (_ *Journal[T], records []T, err error) {
	text, err := json.Marshal(identity)
	if err != nil {
		return nil, nil, unusable(err)
	}
	if dir, err = CreateStateDir(dir); err != nil {
		return nil, nil, err
	}
	path := pathOf(dir, job, text)
	j := new(Journal[T])
	if j.lock, err = vfs.Default.Lock(path + ".lock"); errors.As(err, new(*fs.PathError)) {
		return nil, nil, unusable(err)
	} else if err != nil {
		return nil, nil, errcode.New(errcode.FailedPrecondition, fmt.Sprintf("the same %s is running already: wait for it, or stop it", job))
	}
	if j.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err == nil {
		records, err = j.load()
	}
	if err != nil {
		j.Close()
		return nil, nil, unusable(err)
	}
	return j, records, nil
}

// load reads the whole records, and removes what follows them.
func (j *Journal[T]) load() (records []T, err error) {
	text, err := os.ReadFile(j.file.Name())
	if err != nil {
		return nil, err
	}
	whole := 0
	for line := range bytes.Lines(text) {
		var record T
		if !bytes.HasSuffix(line, []byte("\n")) || json.Unmarshal(line, &record) != nil {
			break
		}
		records, whole = append(records, record), whole+len(line)
	}
	if err := j.truncate(int64(whole)); err != nil {
		return nil, err
	}
	return records, atomicfile.SyncDir(j.Dir())
}

func pathOf(dir, subject string, identity []byte) string {
	sum := sha256.Sum256(identity)
	return filepath.Join(dir, fmt.Sprintf("%s-%x", subject, sum[:8]))
}

func (j *Journal[T]) truncate(size int64) error {
	if err := j.file.Truncate(size); err != nil {
		return err
	}
	_, err := j.file.Seek(size, io.SeekStart)
	return errors.Join(err, j.file.Sync())
}

// Records returns the records so far. It must not overlap Append.
func (j *Journal[T]) Records() ([]T, error) {
	records, err := j.load()
	return records, unusable(err)
}

// Dir returns the directory of the journal.
func (j *Journal[T]) Dir() string { return filepath.Dir(j.file.Name()) }

// Append adds a record.
func (j *Journal[T]) Append(record T) error {
	line, err := json.Marshal(record)
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, err := j.file.Write(append(line, '\n')); err != nil {
		return unusable(err)
	}
	return unusable(j.file.Sync())
}

// Reset removes all records. After it, Close removes the file.
func (j *Journal[T]) Reset() error { return unusable(j.truncate(0)) }

// Close unlocks the journal, and removes it if it has no records.
func (j *Journal[T]) Close() {
	if j.file != nil {
		info, err := j.file.Stat()
		_ = j.file.Close() // every write was synced
		if err == nil && info.Size() == 0 {
			_ = os.Remove(j.file.Name()) // an empty file does no harm
			_ = os.Remove(j.file.Name() + ".lock")
		}
	}
	_ = j.lock.Close() // the end of the process releases it anyway
}

func unusable(err error) error {
	if err == nil {
		return nil
	}
	return &dirError{err}
}

type dirError struct{ cause error }

func (e *dirError) Error() string  { return "cannot keep the command's state: " + e.cause.Error() }
func (e *dirError) Unwrap() error  { return e.cause }
func (e *dirError) Advice() string { return "--state-dir with a directory that this user can write" }
func (e *dirError) Code() string   { return errcode.FailedPrecondition }
