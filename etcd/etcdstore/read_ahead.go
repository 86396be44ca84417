package etcdstore

import (
	"bytes"
	"context"
	"sync"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// aheadParts is the number of parts that a list reads ahead.
const aheadParts = 3

type spareTurnsKey struct{}

// WithSpareTurns returns a context whose long reads may ask the stores for several parts at a time. try
// permits one more part, of up to 2 MiB or one row, until end is called. It returns nil instead of waiting.
func WithSpareTurns(ctx context.Context, try func() (end func())) context.Context {
	return context.WithValue(ctx, spareTurnsKey{}, try)
}

func spareTurnsOf(ctx context.Context) func() (end func()) {
	try, _ := ctx.Value(spareTurnsKey{}).(func() func())
	return try
}

// readAhead scans the rows of a base that the caller will take completely, or up to a limit. A scan asks
// for one page after the other, so the stores and the gateway would wait for each other in turn.
type readAhead struct {
	*Store
	at    *state
	heads bool
	try   func() (end func())
}

// part is some rows that are read in the background.
type part struct {
	rowRange // from advances to the first row that has not been read
	rows     []client.Pair
	err      error
	done     chan struct{}
}

// scan is like scanBase, for a scan in ascending order.
func (a readAhead) scan(ctx context.Context, r client.Scan, visit func(row, value []byte) bool) error {
	var rows, size int
	more, long := true, false
	err := a.scanPart(ctx, r, func(row, value []byte) bool {
		rows, size = rows+1, size+rowOverhead+len(row)+len(value)
		if more = visit(row, value); size >= a.thresholds.ListAfterBytes {
			r.From, long = base.NextKey(row), true
		}
		return more && !long
	})
	if err != nil || !more || !long {
		return err
	}

	parts := 0
	for ; parts < aheadParts; parts++ {
		end := a.try()
		if end == nil {
			break
		}
		defer end()
	}

	if r.Limit > 0 {
		r.Limit = max(r.Limit-rows, 1)
	}
	if parts > 1 {
		partRows := max(int(int64(rows)*int64(a.thresholds.ListBytes)/int64(size)), 1)
		if r.From, more, err = a.scanInParts(ctx, r, parts, partRows, visit); err != nil || !more {
			return err
		}
		r.Limit = 0
	}
	return a.scanPart(ctx, r, visit)
}

func (a readAhead) scanPart(ctx context.Context, r client.Scan, visit func(row, value []byte) bool) error {
	if bytes.Compare(r.From, r.To) >= 0 {
		return nil
	}
	r.Internal = &scanopts.Options{Heads: a.heads}
	return a.at.scanBase(ctx, a.kv, r, visit)
}

// scanInParts visits about r.Limit rows, or all for 0. It returns the row after them.
func (a readAhead) scanInParts(
	ctx context.Context, r client.Scan, atOnce, partRows int, visit func(row, value []byte) bool,
) (next []byte, more bool, _ error) {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	parts := make(chan *part, atOnce-1)
	workers.Go(func() {
		defer close(parts)
		a.beginParts(ctx, r, partRows, &workers, parts)
	})

	next = r.From
	for p := range parts {
		if <-p.done; p.err != nil {
			return nil, false, p.err
		}

		more = true
		for i := 0; more && i < len(p.rows); i++ {
			more = visit(p.rows[i].Key, p.rows[i].Value)
		}
		if more {
			p.err = a.scanPart(ctx, client.Scan{From: p.from, To: p.to}, func(row, value []byte) bool {
				more = visit(row, value)
				return more
			})
		}
		if p.err != nil || !more {
			return nil, false, p.err
		}
		next = p.to
	}
	return next, true, nil
}

// beginParts finds the bounds of the parts by counting rows, which costs a small share of reading them.
// It just ends after an error, which the scan of the remaining rows then meets.
func (a readAhead) beginParts(ctx context.Context, r client.Scan, partRows int, workers *sync.WaitGroup, parts chan<- *part) {
	for from, begun := r.From, 0; bytes.Compare(from, r.To) < 0 && (r.Limit == 0 || begun < r.Limit); {
		wanted := partRows
		if r.Limit > 0 {
			wanted = min(wanted, r.Limit-begun)
		}

		rows, to, err := a.at.countSome(ctx, a.kv, rowRange{from, r.To}, wanted)
		if err != nil {
			return
		}
		if to == nil {
			to = r.To
		}

		p := &part{rowRange: rowRange{from, to}, rows: make([]client.Pair, 0, rows), done: make(chan struct{})}
		select {
		case parts <- p:
			workers.Go(func() { a.read(ctx, p) })
		case <-ctx.Done():
			return
		}
		from, begun = to, begun+rows
	}
}

// read stops early if the rows are much larger than the first ones were.
func (a readAhead) read(ctx context.Context, p *part) {
	defer close(p.done)

	size, next := 0, p.to
	rows := client.Scan{From: p.from, To: p.to, Internal: &scanopts.Options{Heads: a.heads, Long: true}}
	p.err = a.at.scanBase(ctx, a.kv, rows, func(row, value []byte) (more bool) {
		p.rows, size = append(p.rows, client.Pair{Key: row, Value: value}), size+rowOverhead+len(row)+len(value)
		if more = size < 2*a.thresholds.ListBytes; !more {
			next = base.NextKey(row)
		}
		return more
	})
	p.from = next
}
