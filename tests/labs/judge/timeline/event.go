package timeline

import "strings"

// kind tells which method of Recorder wrote an event.
type kind int

const (
	began kind = iota + 1
	clocked
	changed
	sent
	arrived
	crashed
	started
	noted
	blamed
	told
	failed
	cleared
	ended
	printed // by the solution
)

// event is one line of a recording.
type event struct {
	Kind  kind
	Lane  string `json:",omitempty"` // of a message: the sender's
	To    string `json:",omitempty"`
	Group string `json:",omitempty"`
	Text  string `json:",omitempty"` // a time, a role, a label or a line
	Term  uint64 `json:",omitempty"`
	ID    uint64 `json:",omitempty"` // of a message

	time string // from the last event of the kind clocked
}

const textBytes = 2_000

func shorten(text string) string {
	if len(text) <= textBytes {
		return text
	}
	return strings.ToValidUTF8(text[:textBytes], "") + " ..."
}
