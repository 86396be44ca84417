package serve

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/unifiedlog"
)

// lossReporter counts the lines that a log rejects, and writes their number as soon as it can. A
// handler writes one line at a time, so it needs no lock.
type lossReporter struct {
	log    io.Writer
	format string

	lost  int
	cause error // of the first loss
	cut   bool  // the log ends in the middle of a line
}

func (r *lossReporter) Write(line []byte) (int, error) {
	text := line
	if r.lost > 0 {
		text = append(r.report(), line...)
	}

	n, err := r.log.Write(text)
	if err == nil {
		r.lost, r.cut = 0, false
		return len(line), nil
	}

	if r.lost == 0 {
		r.cause = err
	}
	r.lost++
	r.cut = r.cut || n > 0
	return 0, err
}

// report returns the line about the losses, in the format of the log.
func (r *lossReporter) report() []byte {
	var text bytes.Buffer
	if r.cut {
		text.WriteByte('\n')
	}
	record := slog.NewRecord(time.Now(), slog.LevelError, "log lines were lost", 0)
	record.Add("lines", r.lost, "err", r.cause)
	_ = unifiedlog.New(&text, r.format, slog.LevelError).Handle(context.Background(), record) // a buffer cannot fail
	return text.Bytes()
}
