package backup

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// orderedScan reads the rows of a backup in order. It fetches and decodes ahead of its caller.
type orderedScan struct {
	backup *reader
	areas  area.List
	prefix []byte // that all keys of the areas have, and that the caller does not see
	files  int    // the number of files in progress at once

	// checked receives each part that the caller has read to its end without an error. It may be nil.
	checked func(part int)
}

// scanPage has consecutive rows of one part.
type scanPage struct {
	rows     []client.Entry
	bytes    int
	endsPart bool  // the part has been read to its end
	err      error // it follows the rows
}

// entries returns the rows in [from, to). An empty to is no bound. An error is the last element.
func (s orderedScan) entries(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
	keys := keyspace.Range{Start: slices.Concat(s.prefix, from)}
	if len(to) > 0 {
		keys.End = slices.Concat(s.prefix, to)
	}
	s.areas = s.areas.Clip(keys)
	parts := slices.Compact(s.backup.partsIn(s.areas...))

	return func(yield func(client.Entry, error) bool) {
		var readers sync.WaitGroup
		defer readers.Wait()
		reading, cancel := context.WithCancel(ctx)
		defer cancel()

		var pages []chan scanPage // of the parts that have been started
		for n, part := range parts {
			for len(pages) < min(n+s.files, len(parts)) {
				next, ch := parts[len(pages)], make(chan scanPage, 1)
				pages = append(pages, ch)
				readers.Go(func() { s.readPart(reading, next, keys.End, ch) })
			}
			if !s.yieldPart(ctx, part, pages[n], yield) {
				return
			}
		}
	}
}

func (s orderedScan) yieldPart(ctx context.Context, part int, pages <-chan scanPage, yield func(client.Entry, error) bool) bool {
	for page := range pages {
		for _, row := range page.rows {
			if !yield(row, nil) {
				return false
			}
		}

		if page.err != nil {
			yield(client.Entry{}, page.err)
			return false
		}
		if page.endsPart && s.checked != nil {
			s.checked(part)
		}
	}

	// After a cancellation, the pages may have ended early.
	if err := ctx.Err(); err != nil {
		yield(client.Entry{}, err)
		return false
	}
	return true
}

// readPart sends the selected rows of a part that are before end, and closes the channel.
func (s orderedScan) readPart(ctx context.Context, part int, end []byte, pages chan<- scanPage) {
	defer close(pages)

	var page scanPage
	send := func() bool {
		select {
		case pages <- page:
			page = scanPage{}
			return true
		case <-ctx.Done():
			return false
		}
	}

	for row, err := range s.backup.load(ctx, part) {
		if err != nil || !area.Within(row.Key, nil, end) {
			page.err = err
			send()
			return
		}
		if _, selected := s.areas.Find(row.Key); !selected {
			continue
		}

		key, value := slices.Clone(row.Key[len(s.prefix):]), append([]byte{}, row.Value...)
		page.rows = append(page.rows, client.Entry{Key: key, Value: value, Deadline: row.Expiry()})
		page.bytes += row.Size()
		if full := len(page.rows) >= bulk.BatchRows || page.bytes >= bulk.BatchBytes; full && !send() {
			return
		}
	}

	page.endsPart = true
	send()
}
