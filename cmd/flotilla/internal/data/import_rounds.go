package data

import (
	"bytes"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/bulk"
)

// An import works in rounds. It writes the batches of one round in parallel, and reads the next round
// meanwhile, so it holds two rounds in memory.
//
// The last row of a key wins, because a round keeps only its own last row of that key, and begins only
// when the round before it is written. After an interruption the import repeats its rounds from a
// checkpoint between two of them, in the same order, and so ends with the same keys.
const (
	roundBytes      = 8 << 20
	batchesInFlight = 8
)

// roundRows is a variable so that tests can have many rounds with few rows.
var roundRows = 32 * bulk.BatchRows

// round is a part of the input.
type round struct {
	rows  []bulk.Row
	size  int      // of the rows
	bad   []byte   // for the file of bad rows
	notes []string // for the user

	after checkpoint
	read  uint64 // the bytes of the input up to here
	end   error  // why no round follows: io.EOF, or what is wrong with the input
}

func (r *round) full() bool { return len(r.rows) >= roundRows || r.size+len(r.bad) >= roundBytes }

// add counts a row in done, and keeps it.
func (r *round) add(row bulk.Row, done *checkpoint) {
	r.rows, r.size = append(r.rows, row), r.size+row.Size()
	done.Rows++
	if !row.Expiry().IsZero() && row.ExpiredBy(time.Now()) {
		done.Expired++
	}
}

// sort orders the rows, so that a batch lies in few regions, and drops all but the last row of a key.
func (r *round) sort() {
	order := make([]int, len(r.rows))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		if c := bytes.Compare(r.rows[a].Key, r.rows[b].Key); c != 0 {
			return c
		}
		return b - a
	})
	sorted := make([]bulk.Row, len(order))
	for i, at := range order {
		sorted[i] = r.rows[at]
	}
	r.rows = slices.CompactFunc(sorted, func(a, b bulk.Row) bool { return bytes.Equal(a.Key, b.Key) })
}

// write returns when all rows are written.
func (r *round) write(ctx context.Context, limiter *bulk.Limiter, write func(context.Context, []bulk.Row) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(batchesInFlight)
	for rest := r.rows; len(rest) > 0; {
		n, size := 1, rest[0].Size()
		for ; n < min(len(rest), bulk.BatchRows) && size+rest[n].Size() <= bulk.BatchBytes; n++ {
			size += rest[n].Size()
		}
		batch := rest[:n]
		rest = rest[n:]
		group.Go(func() error {
			if err := limiter.Wait(ctx, size); err != nil {
				return err
			}
			return write(ctx, batch)
		})
	}
	return group.Wait()
}

// readAhead calls next in a goroutine up to the last round. Nothing waits for that goroutine after ctx
// has ended, because it may be blocked on a pipe.
func readAhead(ctx context.Context, next func() *round) <-chan *round {
	rounds := make(chan *round)
	go func() {
		for more := true; more; {
			r := next()
			r.sort()
			more = r.end == nil
			select {
			case rounds <- r:
			case <-ctx.Done():
				return
			}
		}
	}()
	return rounds
}
