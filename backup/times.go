package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Period is a range of times, which includes both ends.
type Period struct {
	From          time.Time `json:"from"`
	To            time.Time `json:"to"`
	FromTimestamp uint64    `json:"from_timestamp,string"`
	ToTimestamp   uint64    `json:"to_timestamp,string"`
}

func timeOf(timestamp uint64) time.Time { return client.Timestamp(timestamp).Time().UTC() }

func showTime(timestamp uint64) string { return timeOf(timestamp).Format("2006-01-02T15:04:05.000Z") }

// moment is the timestamps that a restore accepts, of which it prefers the last. Zero accepts any.
type moment struct{ First, Last uint64 }

func (o RestoreOptions) moment() moment {
	if o.At.IsZero() {
		return moment{o.AtTimestamp, o.AtTimestamp}
	}
	last := max(uint64(client.TimestampOf(o.At)), 1)
	return moment{min(uint64(client.TimestampOf(o.At.Add(-time.Millisecond))), last-1) + 1, last}
}

func (m moment) overlaps(from, to uint64) bool { return m.Last == 0 || m.First <= to && from <= m.Last }

// in returns the best timestamp at which all keys of a backup are restorable, or 0.
func (m moment) in(e Entry) uint64 {
	for _, p := range slices.Backward(e.Restorable) {
		if m.overlaps(p.FromTimestamp, p.ToTimestamp) {
			return min(cmp.Or(m.Last, p.ToTimestamp), p.ToTimestamp)
		}
	}
	return 0
}

// among returns the newest backup that has the moment, and the timestamp to restore. That is in a
// gap only if no backup is better, and may still be restorable for the selected keys.
func (m moment) among(entries []Entry) (Entry, uint64, error) {
	var spanning *Entry
	var before, after string
	for _, e := range slices.Backward(entries) {
		switch at := m.in(e); {
		case at != 0:
			return e, at, nil
		case e.Kind != kind.Transactional:
		case m.overlaps(e.Timestamp, e.end()):
			spanning = cmp.Or(spanning, &e)
		case len(e.Restorable) == 0:
		case e.Timestamp > m.Last:
			after = "; the next time is " + showTime(e.Timestamp)
		default:
			before = max(before, "; the previous time is "+showTime(moment{}.in(e)))
		}
	}
	switch newest := entries[len(entries)-1]; {
	case spanning != nil && len(spanning.Restorable) > 0 && m.Last <= spanning.survey.Last.UpTo: // any fault is later
		return *spanning, m.Last, nil
	case spanning != nil:
		return *spanning, min(m.Last, spanning.end()), spanning.Err
	case newest.Err != nil:
		return Entry{}, 0, newest.Err
	case newest.Kind == kind.Raw:
		return Entry{}, 0, problem.Because(ErrNotRestorable, "--id instead of --at", "a backup of raw keys does not show one moment")
	}
	return Entry{}, 0, problem.Because(ErrNotRestorable, "--at with a time that flotilla backup list shows", "no backup has the time %s%s%s", showTime(m.Last), before, after)
}
