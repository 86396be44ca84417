package badgerdb

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/pkg/errors"
)

// logger receives Badger's log. Badger reports background errors only there and retries
// for ever, so a logged error counts as a storage failure. All messages are passed on
// at debug level, with keys redacted.
type logger struct {
	log         *slog.Logger
	audit       *audit
	onFailure   func(error)
	onCompacted func(compactor int)
	onStalled   func()
	beforeTable func() // a compaction is about to write one
	onRotated   func() // a memtable is full, and another one begins
}

func (l *logger) Errorf(format string, args ...any) {
	text := render(format, args)
	l.log.Debug("badger error", "message", text)
	l.onFailure(errors.Errorf("badger: %s", text))
}

func (l *logger) Warningf(format string, args ...any) {
	text := render(format, args)
	l.log.Debug("badger warning", "message", text)
	if isFailedCompaction(text) {
		l.onFailure(errors.Errorf("badger: %s", text))
	}
}

func (l *logger) Infof(format string, args ...any) {
	switch format {
	case msgDropped:
		l.audit.forget()
	case msgStalled:
		l.onStalled()
	}
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("badger", "message", render(format, args))
	}
}

// Debugf is for Badger's developers, and called for every batch; but it is also where
// compactions report their progress.
func (l *logger) Debugf(format string, args ...any) {
	switch format {
	case msgTable:
		compactor, _ := args[0].(int)
		keys, _ := args[1].(uint64)
		l.audit.tableAnnounced(compactor, int(keys))
		if keys > 0 {
			l.beforeTable()
		}
	case msgRotated:
		l.onRotated()
	case msgCompacted:
		compactor, _ := args[0].(int)
		l.onCompacted(compactor)
	}
}

// isFailedCompaction reports whether a warning means that a compaction failed, rather
// than that it had nothing to do.
func isFailedCompaction(text string) bool {
	lower := strings.ToLower(text)
	return strings.Contains(lower, "compact") && strings.Contains(lower, "error") &&
		!strings.Contains(lower, "unable to fill tables")
}

func render(format string, args []any) string {
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = arg
		switch arg.(type) {
		case nil, error, string, bool, int, int32, int64, uint32, uint64, float64, time.Duration:
		default:
			safe[i] = redacted{}
		}
	}
	return strings.TrimSpace(fmt.Sprintf(format, safe...))
}

// redacted stands for bytes, and for structures that may hold some.
type redacted struct{}

func (redacted) Format(s fmt.State, _ rune) { _, _ = s.Write([]byte("‹redacted›")) }
