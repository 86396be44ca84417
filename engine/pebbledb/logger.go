package pebbledb

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// logger receives pebble's log and redacts keys.
type logger struct {
	log    *slog.Logger
	engine *Engine
}

func (l *logger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("pebble", "message", render(format, args))
	}
}

func (l *logger) Errorf(format string, args ...any) {
	l.log.Debug("pebble error", "message", render(format, args))
}

// Fatalf is called when pebble cannot go on, and must not return. The OnFatal callback
// ends the process; pebble's own locks are held until then. While the engine opens,
// Open returns the error instead.
func (l *logger) Fatalf(format string, args ...any) {
	why := &fatal{text: "pebble: " + render(format, args)}
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			why.cause = err
		}
	}
	err := l.engine.fail(why)
	if l.engine.opts.OnFatal == nil && l.engine.opened.Load() {
		panic(err)
	}
	select {}
}

// fatal is the error that pebble passed to Fatalf.
type fatal struct {
	text  string
	cause error // nil: it named none
}

func (e *fatal) Error() string { return e.text }
func (e *fatal) Unwrap() error { return e.cause }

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
	return fmt.Sprintf(format, safe...)
}

// redacted stands for bytes, and for structures that may hold some.
type redacted struct{}

func (redacted) Format(s fmt.State, _ rune) { _, _ = s.Write([]byte("‹redacted›")) }
