package changes

import "github.com/flotillakv/flotilla/proto/feedpb"

// Kind is client.EventKind.
type Kind string

// The kinds of events.
const (
	Put      Kind = "put"
	Delete   Kind = "delete"
	Reset    Kind = "reset"
	Commit   Kind = "commit"
	Resolved Kind = "resolved"
)

// Event is client.Event with whole keys.
type Event struct {
	Kind     Kind
	Change   *feedpb.Change // of Put and Delete; for Commit it has only the timestamps
	Contents bool
	Reset    *feedpb.Slice // its bounds must not be changed
	Resolved uint64
}

// entry is a change, or a reset whose slice holds only the contents.
type entry struct {
	change *feedpb.Change
	reset  *feedpb.Slice
}

func (e entry) appendTo(events []Event) []Event {
	switch {
	case e.reset != nil:
		events = append(events, Event{Kind: Reset, Reset: e.reset})
		for _, c := range e.reset.Changes {
			events = append(events, Event{Kind: Put, Change: c, Contents: true})
		}
		return events
	case e.change.Delete:
		return append(events, Event{Kind: Delete, Change: e.change})
	}
	return append(events, Event{Kind: Put, Change: e.change})
}
