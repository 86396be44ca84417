package data

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// eventPrinter prints the events of a watch. JSON has all of them. Text leaves out the resolved
// marks, and the contents of resets unless the watch begins with contents.
type eventPrinter struct {
	con            *command.Console
	watch          client.Watch
	json, keysOnly bool

	// recordedSince returns the time from which the cluster has recorded range deletions. A watch
	// that begins before it gets resets with that time, although nothing may have been deleted.
	recordedSince func() client.Timestamp

	position  client.Position  // of the last mark
	explained client.Timestamp // the result of recordedSince, once the first reset has needed it
	reported  bool             // a range deletion, since the last mark
	shownKeys bool
	loaded    []keyspace.Range // whose first contents have arrived
}

// eventJSON is one line of JSON. Timestamps are strings, because jq rounds large numbers.
type eventJSON struct {
	Event    client.EventKind `json:"event"`
	Key      *string          `json:"key,omitempty"`
	Value    *string          `json:"value,omitempty"`
	Contents bool             `json:"contents,omitempty"`
	Expires  string           `json:"expires,omitempty"`
	From     *string          `json:"from,omitempty"`
	To       *string          `json:"to,omitempty"`
	Position client.Position  `json:"position,omitzero"`
	Time     string           `json:"time,omitempty"`
	Commit   client.Timestamp `json:"commit_ts,omitempty,string"`
	Start    client.Timestamp `json:"start_ts,omitempty,string"`
	At       client.Timestamp `json:"at_ts,omitempty,string"`
	Deleted  client.Timestamp `json:"deleted_ts,omitempty,string"`
	Resolved client.Timestamp `json:"resolved_ts,omitempty,string"`
}

func (p *eventPrinter) fields(e client.Event) eventJSON {
	j := eventJSON{Event: e.Kind, Contents: e.Contents, Commit: e.Commit, Start: e.Start, At: e.At, Deleted: e.DeletedAt, Resolved: e.Position.Time}
	if at := cmp.Or(e.Commit, e.At, e.Position.Time); at != 0 {
		j.Time = command.WallTime(at.Time())
	}
	if !e.Expires.IsZero() {
		j.Expires = command.WallTime(e.Expires)
	}
	switch e.Kind {
	case client.EventPut, client.EventDelete:
		if j.Key = new(command.Printable(e.Key)); e.Kind == client.EventPut && !p.keysOnly {
			j.Value = new(command.Printable(e.Value))
		}
	case client.EventReset:
		j.From, j.To = new(command.Printable(e.From)), new(command.Printable(e.To))
	case client.EventResolved:
		if !p.watch.Raw { // a raw watch cannot be resumed
			j.Position = e.Position
		}
	}
	return j
}

func (p *eventPrinter) print(e client.Event) error {
	switch onlyChanges := !p.watch.Contents && !p.watch.Raw; {
	case p.json:
		return p.con.PrintJSON(p.fields(e))
	case e.Kind == client.EventResolved:
		if p.position.Time == 0 && p.watch.After.Time == 0 && p.watch.Until == 0 {
			p.con.Notef("watching for changes")
		}
		p.position, p.reported = e.Position, false
		return p.con.CheckPipe()
	case onlyChanges && e.Contents:
		return nil
	case onlyChanges && e.Kind == client.EventReset:
		return p.summarize(e)
	case e.Kind == client.EventReset && (p.load(e) || !p.shownKeys): // the reader has nothing to forget
		return nil
	}
	p.shownKeys = true
	return p.printText(p.fields(e))
}

// load reports whether a reset brings the first contents of its keys, and then records its range.
func (p *eventPrinter) load(reset client.Event) (first bool) {
	keys := keyspace.Range{Start: reset.From, End: reset.To}
	if slices.ContainsFunc(p.loaded, keys.Overlaps) {
		p.loaded = []keyspace.Range{{}} // it may have new keys too, so all further resets are printed
		return false
	}
	if i := slices.IndexFunc(p.loaded, func(r keyspace.Range) bool { return len(r.End) > 0 && bytes.Equal(r.End, keys.Start) }); i >= 0 {
		p.loaded[i].End = keys.End
	} else {
		p.loaded = append(p.loaded, keys)
	}
	return true
}

func (p *eventPrinter) printText(j eventJSON) error {
	words := []string{string(j.Event)}
	if j.Contents {
		words[0] = "exists"
	}
	switch {
	case j.Event == client.EventReset:
		words = append(words, cmp.Or(*j.From, "(start)"), cmp.Or(*j.To, "(end)"))
	case j.Event == client.EventCommit:
		words = append(words, fmt.Sprint(j.Commit))
	case j.Value != nil:
		words = append(words, *j.Key, *j.Value)
	default:
		words = append(words, *j.Key)
	}
	for i, word := range words {
		words[i] = p.con.Readable(word)
	}
	if j.Expires != "" {
		words = append(words, "expires "+j.Expires)
	}
	return p.printWords(j.Time, words...)
}

// printWords prints one line, with tabs between its columns. Raw keys have no time.
func (p *eventPrinter) printWords(time string, words ...string) error {
	if time != "" {
		time += "\t"
	}
	_, err := fmt.Fprintln(p.con.Out, time+strings.Join(words, "\t"))
	return err
}

// summarize prints one line for all resets between two marks, because each covers only a page of keys.
func (p *eventPrinter) summarize(reset client.Event) error {
	if p.recordedSince != nil && reset.At <= p.watch.After.Time {
		if since := p.recordedSince(); since > reset.At {
			p.explained = since
			p.con.Notef("the cluster has recorded range deletions since %s; keys that an earlier one removed do not appear", command.WallTime(since.Time()))
		}
		p.recordedSince = nil
	}
	if p.reported || reset.DeletedAt == p.explained {
		return nil
	}
	p.reported = true
	return p.printWords(command.WallTime(reset.DeletedAt.Time()), "reset", "keys may have been deleted as a range, or writes lost; --contents shows those that remain")
}

// notePosition tells the reader of text where another watch can continue.
func (p *eventPrinter) notePosition() {
	if p.position.Time != 0 && !p.watch.Raw {
		p.con.Notef("to continue from here, give --since %s", p.position)
	}
}
