package unifiedlog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

const timeLayout = "2006/01/02 15:04:05.000 -07:00"

// New returns a handler that writes records at or above the level to w: as JSON if format is
// "json", and as text otherwise.
func New(w io.Writer, format string, level slog.Leveler) slog.Handler {
	if format == "json" {
		return newJSON(w, level)
	}
	return &handler{out: &output{w: w}, level: level}
}

// handler writes text. It is immutable: With makes another one.
type handler struct {
	out    *output
	level  slog.Leveler
	prefix string // of attribute names, from groups
	fields string // attributes given with With, as they print
}

type output struct {
	mu sync.Mutex
	w  io.Writer
}

func (h *handler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

func (h *handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	clone := *h
	clone.prefix += name + "."
	return &clone
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clone := *h
	line := []byte(h.fields)
	for _, a := range attrs {
		line = appendAttr(line, h.prefix, a)
	}
	clone.fields = string(line)
	return &clone
}

func (h *handler) Handle(_ context.Context, r slog.Record) error {
	line := make([]byte, 0, 256)
	line = append(line, '[')
	line = r.Time.AppendFormat(line, timeLayout)
	line = append(line, "] ["...)
	line = append(line, levelName(r.Level)...)
	line = append(line, "] ["...)
	line = append(line, caller(r.PC)...)
	line = append(line, "] ["...)
	line = appendText(line, r.Message)
	line = append(line, ']')
	line = append(line, h.fields...)
	r.Attrs(func(a slog.Attr) bool {
		line = appendAttr(line, h.prefix, a)
		return true
	})
	line = append(line, '\n')
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	_, err := h.out.w.Write(line)
	return err
}

func appendAttr(line []byte, prefix string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if a.Equal(slog.Attr{}) {
		return line
	}
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, member := range v.Group() {
			line = appendAttr(line, prefix, member)
		}
		return line
	}
	line = append(line, " ["...)
	line = appendText(line, prefix+a.Key)
	line = append(line, '=')
	line = appendText(line, valueText(v))
	return append(line, ']')
}

func valueText(v slog.Value) string {
	switch v.Kind() {
	case slog.KindTime:
		return v.Time().Format(timeLayout)
	case slog.KindAny:
		if b, ok := v.Any().([]byte); ok {
			return fmt.Sprintf("%x", b)
		}
		return fmt.Sprint(v.Any())
	}
	return v.String()
}

// appendText appends a string, quoted if the format requires it.
func appendText(line []byte, s string) []byte {
	if !needsQuotes(s) {
		return append(line, s...)
	}
	var quoted bytes.Buffer
	e := json.NewEncoder(&quoted)
	e.SetEscapeHTML(false) // people read it
	if err := e.Encode(strings.ToValidUTF8(s, "\uFFFD")); err != nil {
		return strconv.AppendQuote(line, s)
	}
	return append(line, bytes.TrimSuffix(quoted.Bytes(), []byte("\n"))...)
}

func needsQuotes(s string) bool {
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c == '"' || c == '=' || c == '[' || c == ']' {
			return true
		}
	}
	return s == "" || !utf8.ValidString(s)
}

func levelName(l slog.Level) string {
	switch {
	case l < slog.LevelInfo:
		return "DEBUG"
	case l < slog.LevelWarn:
		return "INFO"
	case l < slog.LevelError:
		return "WARN"
	}
	return "ERROR"
}

// caller returns file:line, or "unknown" for a record without a source.
func caller(pc uintptr) string {
	if pc == 0 {
		return "<unknown>"
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	return filepath.Base(frame.File) + ":" + strconv.Itoa(frame.Line)
}

// newJSON returns slog's JSON handler with the format's field names.
func newJSON(w io.Writer, level slog.Leveler) slog.Handler {
	return slog.NewJSONHandler(w, &slog.HandlerOptions{
		AddSource: true,
		Level:     level,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) > 0 {
				return a
			}
			switch v := a.Value.Any().(type) {
			case time.Time:
				if a.Key == slog.TimeKey {
					a.Value = slog.StringValue(v.Format(timeLayout))
				}
			case slog.Level:
				a.Value = slog.StringValue(levelName(v))
			case *slog.Source:
				return slog.String("caller", filepath.Base(v.File)+":"+strconv.Itoa(v.Line))
			case time.Duration:
				a.Value = slog.StringValue(v.String())
			case error:
				a.Value = slog.StringValue(v.Error())
			}
			if a.Key == slog.MessageKey {
				a.Key = "message"
			}
			return a
		},
	})
}
