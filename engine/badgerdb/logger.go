package badgerdb

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
)

// logger receives Badger's log. Badger reports background errors only there and retries
// for ever, so a logged error counts as a storage failure. All messages are passed on
// at debug level, with keys redacted.
type logger struct {
	log         *slog.Logger
	onFailure   func(error)
	onCompacted func(compactor int)
	onStalled   func()
	onAnnounced func(compactor, keys int) // a compaction is about to write a table, unless keys is 0
	onRotated   func()                    // a memtable is full, and another one begins
	onFlatten   func()                    // Flatten is about to choose its next compaction

	dropping atomic.Bool // DropPrefix compacts, and has not logged an end since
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
	case msgDropping:
		l.dropping.Store(true)
	case msgDropped:
		if l.dropping.Swap(false) { // level 0 was empty
			l.onCompacted(dropCompactor)
		}
	case msgFlatten:
		l.onFlatten()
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
		compactor, keys := argument[int](l, args, 0), argument[uint64](l, args, 1)
		if l.dropping.Load() { // the compactors have stopped
			compactor = dropCompactor
		}
		l.onAnnounced(compactor, int(keys))
	case msgRotated:
		l.onRotated()
	case msgCompacted:
		l.dropping.Store(false)
		l.onCompacted(argument[int](l, args, 0))
	}
}

// argument returns an argument of a message. If another version of Badger has changed its type, the
// engine fails, because it could no longer audit the compactions.
func argument[T any](l *logger, args []any, i int) T {
	value, ok := args[i].(T)
	if !ok {
		l.onFailure(errors.New("this version of Badger reports its compactions in an unknown way; build with the version in Flotilla's go.mod"))
	}
	return value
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
