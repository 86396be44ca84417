package testcluster

import (
	"io"
	"strings"
	"sync"
)

// The limits of the log that is kept for a failed test.
const (
	keptLines     = 300
	keptLineBytes = 2 << 10
)

// output receives the cluster's log, one line a call. It passes the lines to a writer, or keeps
// the last ones if it has none.
type output struct {
	mu     sync.Mutex
	to     io.Writer
	kept   []string
	closed bool
}

// Write implements io.Writer.
func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
	case o.to != nil:
		return o.to.Write(line)
	default:
		text := strings.TrimSuffix(string(line[:min(len(line), keptLineBytes)]), "\n")
		o.kept = append(o.kept[max(0, len(o.kept)+1-keptLines):], text)
	}
	return len(line), nil
}

// close returns the kept lines. Later lines are dropped.
func (o *output) close() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	text := strings.Join(o.kept, "\n")
	o.closed, o.kept = true, nil
	return text
}
