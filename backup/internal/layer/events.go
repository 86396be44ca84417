package layer

import (
	"github.com/flotillakv/flotilla/kv/client"
)

// Events turns the events of one watch into changes.
type Events struct{ reset uint64 }

// Change returns the change for a put, a delete or a reset. A reset and its contents apply just after
// the time that they show. At that time itself the earlier changes count, which still have the
// deleted keys.
func (s *Events) Change(e client.Event) Change {
	switch {
	case e.Kind == client.EventReset:
		s.reset = uint64(e.At) + 1
		return Change{Kind: Reset, Time: s.reset, DeletedAt: uint64(e.DeletedAt), Key: e.From, Value: e.To}
	case e.Kind == client.EventDelete:
		return Change{Kind: Delete, Time: uint64(e.Commit), Key: e.Key}
	}

	put := Change{Kind: Put, Time: uint64(e.Commit), Key: e.Key, Value: e.Value}
	if e.Contents {
		put.Time = s.reset
	}
	if !e.Expires.IsZero() {
		put.Deadline = e.Expires.UnixMilli()
	}
	return put
}
