package events

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	defaultLimit = 100
	readBatch    = 500 // events in one read of the storage
	maxWaiting   = 512 // readers that wait for an event
)

var (
	errTermEnded = errcode.New(errcode.Unavailable, phrase.NotLeader)
	errCrowded   = errcode.New(errcode.Unavailable, fmt.Sprintf("%d requests wait for events already: try again later, or without wait", maxWaiting))
)

// Read returns the page that a valid query selects.
func (l *Log) Read(ctx context.Context, q admin.EventQuery) (*admin.Events, error) {
	if q.Wait == 0 || q.After == nil {
		return l.page(ctx, q)
	}
	defer l.waiting.Add(-1)
	if l.waiting.Add(1) > maxWaiting {
		return nil, errCrowded
	}
	patience, cancel := env.WithTimeout(ctx, l.o.Env, q.Wait)
	defer cancel()
	for {
		l.mu.Lock()
		written := l.written // before the read, so that no write is missed
		l.mu.Unlock()
		page, err := l.page(ctx, q)
		if err != nil || len(page.Events) > 0 || page.Next < *q.After || page.Oldest-1 > *q.After {
			return page, err
		}
		q.After = &page.Next
		select {
		case <-written:
		case <-patience.Done():
			return page, nil
		case <-l.term.Done():
			return nil, errTermEnded
		}
	}
}

func (l *Log) page(ctx context.Context, q admin.EventQuery) (*admin.Events, error) {
	h, err := l.readHead(ctx)
	if err != nil {
		return nil, err
	}
	page := &admin.Events{Events: []admin.Event{}, Next: h.newest, Oldest: l.oldest(h)}
	if q.Before != 0 {
		page.Next = min(page.Next, q.Before-1)
	}
	from, to, forward := page.Oldest, page.Next+1, q.After != nil
	if forward {
		if *q.After > h.newest {
			page.Next = 0
			return page, nil
		}
		from, page.Next = max(from, *q.After+1), max(page.Next, *q.After)
	}
	limit := cmp.Or(q.Limit, defaultLimit)
	err = l.scan(ctx, from, to, forward, func(e admin.Event) bool {
		if matches(&q, &e) {
			if page.More = len(page.Events) == limit; !page.More {
				page.Events = append(page.Events, e)
			}
		}
		return !page.More
	})
	if err != nil {
		return nil, err
	}
	if !forward {
		slices.Reverse(page.Events)
	} else if page.More {
		page.Next = page.Events[limit-1].ID
	}
	if from-page.Oldest < readBatch { // events may have been deleted meanwhile, which a reader must learn
		h, err = l.readHead(ctx)
		page.Oldest = l.oldest(h)
	}
	return page, err
}

func (l *Log) oldest(h head) uint64 { return max(h.newest, l.kept) - l.kept + 1 }

// scan visits the events with ids in [from, to) until visit returns false. It skips damaged ones.
func (l *Log) scan(ctx context.Context, from, to uint64, forward bool, visit func(admin.Event) bool) error {
	for from < to {
		n := min(to-from, readBatch)
		first := from
		if forward {
			from += n
		} else {
			to -= n
			first = to
		}
		items, err := l.KV.Range(ctx, storage.EventPath(first), storage.EventPath(first+n), 0)
		if err != nil {
			return err
		}
		if !forward {
			slices.Reverse(items)
		}
		for _, item := range items {
			var e admin.Event
			if json.Unmarshal(item.Value, &e) == nil && !visit(e) {
				return nil
			}
		}
	}
	return nil
}

func matches(q *admin.EventQuery, e *admin.Event) bool {
	return (len(q.Kinds) == 0 || slices.Contains(q.Kinds, e.Kind)) && (q.Store == 0 || q.Store == e.Store) &&
		(q.Certificate == "" || q.Certificate == e.Certificate) && !e.Time.Before(q.Since) &&
		(q.Text == "" || mentions(e, q.Text))
}

// mentions reports whether an event's text or caller contains some text, in any case.
func mentions(e *admin.Event, text string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc([]string{e.Text, e.Request, e.Certificate, e.User, e.Address}, func(field string) bool {
		return strings.Contains(strings.ToLower(field), text)
	})
}
