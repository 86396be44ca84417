package lineedit

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

const (
	historyLines     = 1000
	historyLineBytes = 4096
	lockPatience     = time.Second
)

// errBusy means that another process has held the lock of the history for long. It may be suspended.
var errBusy = errors.New("the history is locked")

// History holds the last lines. Several processes may share its file, which only its owner can read.
// The zero value has no file.
type History struct {
	lines   []string
	unsaved []string
	path    string
}

// Len returns the number of lines.
func (h *History) Len() int { return len(h.lines) }

// At returns a line. The oldest has the index 0.
func (h *History) At(i int) string { return h.lines[i] }

// Load reads a file, and makes Add write to it.
func (h *History) Load(path string) (err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil {
		if !info.Mode().IsRegular() {
			return fmt.Errorf("%s is not a regular file", path)
		}
		if err := os.Chmod(path, 0o600); err != nil {
			return err
		}
	}
	if h.lines, err = readHistory(path); err == nil {
		h.path = path
	}
	return err
}

// Add records a line. After an error, the history no longer uses its file.
func (h *History) Add(line string) error {
	if h.lines = appendLines(h.lines, line); h.path == "" {
		return nil
	}
	h.unsaved = appendLines(h.unsaved, line)
	if err := h.save(); err != nil && !errors.Is(err, errBusy) {
		h.path = ""
		return err
	}
	return nil
}

// appendLines leaves out the lines that are empty, private, long, repeated or unsafe for a terminal.
func appendLines(lines []string, more ...string) []string {
	for _, line := range more {
		repeated := len(lines) > 0 && line == lines[len(lines)-1]
		if line != "" && line[0] != ' ' && len(line) <= historyLineBytes && !repeated && command.PlainText(strings.ReplaceAll(line, "\t", " ")) {
			lines = append(lines, line)
		}
	}
	return lines[max(0, len(lines)-historyLines):]
}

// save adds the unsaved lines to those that the file holds by now.
func (h *History) save() error {
	if len(h.unsaved) == 0 {
		return nil
	}
	held, err := lock(h.path + ".lock")
	if err != nil {
		return err
	}
	defer held.Close()
	lines, err := readHistory(h.path)
	if err != nil {
		return err
	}

	text := strings.Join(appendLines(lines, h.unsaved...), "\n") + "\n"
	h.unsaved = nil
	return atomicfile.Write(h.path, []byte(text), 0o600)
}

func lock(path string) (io.Closer, error) {
	retry, giveUp := time.Tick(5*time.Millisecond), time.After(lockPatience)
	for {
		if held, err := vfs.Default.Lock(path); err == nil || errors.As(err, new(*fs.PathError)) {
			return held, err
		}
		select {
		case <-retry:
		case <-giveUp:
			return nil, errBusy
		}
	}
}

// readHistory reads no more than the end of a file that is too large.
func readHistory(path string) ([]string, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	const most = (historyLines + 1) * (historyLineBytes + 1)
	_, _ = file.Seek(-most, io.SeekEnd) // fails for a smaller file
	text, err := io.ReadAll(io.LimitReader(file, most))
	return appendLines(nil, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })...), err
}
