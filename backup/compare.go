package backup

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// errReplicasDiffer means that two stores have returned different rows for one range and time.
var errReplicasDiffer = errcode.New(errcode.FailedPrecondition, "the replicas differ")

// comparison reads the rows of one span again, each from another store than the one that has
// supplied it. A span may have several regions, and their leaders may change during the copy.
//
// It compares the rows before their file counts as finished, so a continued backup repeats nothing,
// and no file must be decrypted.
type comparison struct {
	*copier

	// The pages that are not compared yet, joined into one, and the rows that were copied of them.
	pending scanopts.Page
	sum     rowfile.Summer
}

// page notes where the next rows come from.
func (c *comparison) page(ctx context.Context, p scanopts.Page) error {
	if p.Store == c.pending.Store && bytes.Equal(p.From, c.pending.To) {
		c.pending.To, c.pending.DeletedAt = p.To, max(c.pending.DeletedAt, p.DeletedAt)
		return nil
	}
	if err := c.finish(ctx); err != nil {
		return err
	}
	c.pending = p
	return nil
}

// finish compares all pending pages.
func (c *comparison) finish(ctx context.Context) error { return c.upTo(ctx, c.pending.To) }

// upTo compares the pending rows, which all lie before a key. An empty key is no bound.
func (c *comparison) upTo(ctx context.Context, to []byte) error {
	if c.pending.Store == 0 {
		return nil
	}

	deletedAt := c.pending.DeletedAt
	elsewhere := &scanopts.Options{Avoid: c.pending.Store, OnPage: func(p scanopts.Page) error {
		deletedAt = max(deletedAt, p.DeletedAt)
		return nil
	}}
	var other rowfile.Summer
	for row, err := range c.Keys(true).RowsWith(ctx, c.Timestamp, c.pending.From, to, elsewhere) {
		if err == nil {
			err = c.meter.limiter.Wait(ctx, row.Size())
		}
		if err != nil {
			return fmt.Errorf("compare the keys of store %d with a second replica: %w", c.pending.Store, err)
		}
		other.Add(row)
	}

	switch {
	case other.Summary == c.sum.Summary:
		c.pending.From, c.sum.Summary = to, rowfile.Summary{}
		return nil
	case deletedAt != 0:
		return &bulk.Deleted{At: client.Timestamp(deletedAt)}
	}
	return problem.Because(errReplicasDiffer, "compare all replicas, as docs/repair/disk.md#compare-all-replicas-now describes",
		"no backup was made, because the replicas of a range differ: store %d has %d keys with the checksum %016x, and another replica %d with %016x",
		c.pending.Store, c.sum.Keys, c.sum.Checksum, other.Keys, other.Checksum)
}

// hasRawKeys reports whether any raw key has been copied.
func (c *creation) hasRawKeys() bool {
	return slices.ContainsFunc(slices.Concat(c.pieces...), func(p piece) bool {
		return p.Keys > 0 && !c.areas[c.Spans[p.Span].Area].Transactional
	})
}
