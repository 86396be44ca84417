package undo

import (
	"bytes"
	"iter"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// entries are sorted by key. An error is the last element.
type entries = iter.Seq2[client.Entry, error]

// Action is what an undo does to a key.
type Action string

// The actions.
const (
	Restore   Action = "restore" // the key is missing
	Overwrite Action = "overwrite"
	Delete    Action = "delete"
)

// pair is one key in two snapshots. A nil value means that the key does not exist.
type pair struct{ earlier, present client.Entry }

func (p pair) size() int { return len(p.earlier.Key) + len(p.earlier.Value) + len(p.present.Value) }

// action returns "" if the key stays as it is.
func (p pair) action(onlyMissing bool) Action {
	switch {
	case same(p.earlier, p.present):
		return ""
	case p.present.Value == nil:
		return Restore
	case onlyMissing:
		return ""
	case p.earlier.Value == nil:
		return Delete
	}
	return Overwrite
}

func same(a, b client.Entry) bool {
	return (a.Value == nil) == (b.Value == nil) && bytes.Equal(a.Value, b.Value) && a.Deadline.Equal(b.Deadline)
}

func expiredBy(e client.Entry, t time.Time) bool { return !e.Deadline.IsZero() && !e.Deadline.After(t) }

// expiryTime returns the earlier of a timestamp and this machine's time. As in the stores, two clocks
// must agree that a key has expired.
func expiryTime(at client.Timestamp) time.Time {
	return min(at, client.TimestampOf(time.Now())).Time()
}

// join visits each key of either sequence in order. The earlier entry always has its Key set.
func join(earlier, present entries, visit func(pair) error) error {
	byKey := func(a, b *client.Entry) int { return bytes.Compare(a.Key, b.Key) }
	for m, err := range bulk.Join(earlier, present, byKey) {
		if err != nil {
			return err
		}

		var p pair
		if m.Right != nil {
			p.earlier.Key, p.present = m.Right.Key, *m.Right
		}
		if m.Left != nil {
			p.earlier = *m.Left
		}
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}

// Counts has the number of keys for each action.
type Counts struct {
	Restore   int `json:"restore"`
	Overwrite int `json:"overwrite"`
	Delete    int `json:"delete"`
}

// Total returns the sum.
func (c Counts) Total() int { return c.Restore + c.Overwrite + c.Delete }

func (c *Counts) add(a Action) {
	switch a {
	case Restore:
		c.Restore++
	case Overwrite:
		c.Overwrite++
	case Delete:
		c.Delete++
	}
}
