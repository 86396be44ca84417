package timeline

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
)

// lineBytes is more than the line of any event has.
const lineBytes = 32 << 10

// Recording takes the output of a step's process, and keeps the end of its last run.
type Recording struct {
	mark    []byte
	output  io.Writer
	tell    func(line string)
	pending []byte // a line that has not ended
	run     *run
}

// NewRecording returns a recording that passes all output but the events to output, and each line
// of a story to tell.
func NewRecording(output io.Writer, tell func(line string)) *Recording {
	return &Recording{mark: []byte(rand.Text()), output: output, tell: tell, run: newRun()}
}

// Mark returns the mark for NewRecorder. It is random, so that no printed text passes for an event.
func (r *Recording) Mark() string { return string(r.mark) }

// Write takes output in pieces of any size.
func (r *Recording) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		r.pending = append(r.pending, piece...)
		if piece[len(piece)-1] == '\n' {
			r.Flush()
		} else if surplus := len(r.pending) - lineBytes; surplus > lineBytes {
			r.print(r.pending[:surplus])
			r.pending = append(r.pending[:0], r.pending[surplus:]...)
		}
	}
	return len(p), nil
}

// Flush takes the line that has not ended. Call it when the process has ended.
func (r *Recording) Flush() {
	text, data, marked := bytes.Cut(r.pending, r.mark)
	r.pending = r.pending[:0]
	r.print(text)
	if !marked {
		return
	}
	var e event
	if json.Unmarshal(data, &e) != nil { // another writer has interrupted it
		r.print(data)
		return
	}
	if e.Kind == told {
		r.tell(e.Text)
	}
	if e.Kind == began {
		r.run = newRun()
	} else {
		r.run.add(e)
	}
}

func (r *Recording) print(text []byte) {
	if len(text) > 0 {
		_, _ = r.output.Write(text) // a closed terminal must not end the recording
		r.run.add(event{Kind: printed, Text: shorten(string(bytes.TrimRight(text, "\r\n")))})
	}
}
