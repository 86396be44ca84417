package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// A file of rows ends before the row that would take it beyond one of these sizes.
var (
	fileStoredBytes = 16 << 20
	fileRowBytes    = uint64(64 << 20) // of keys and values
)

// piece is a finished part of a span. It has a file unless it has no keys.
type piece struct {
	Span int
	Ends bool // it is the span's last piece
	rowfile.Summary
	File        seal.File
	First, Last []byte
	LongestKey  int
	Compared    bool `json:",omitempty"` // its run had CreateOptions.Compare
	Deadlines   bool `json:",omitempty"` // one of its rows has one

	CompressedEtcd bool `json:",omitempty"`
}

// copier copies the spans of one run.
type copier struct {
	*creation
	meter   *meter
	sealers chan *seal.Sealer // those that are not in use

	mu               sync.Mutex // guards the following, and additions to pieces
	files            int
	endedBytes       uint64 // of the spans that have ended
	ended, remaining uint64 // the estimates of those spans, and of the others
}

func (c *creation) copy(ctx context.Context) error {
	k := &copier{creation: c, sealers: make(chan *seal.Sealer, c.parallel())}
	for range c.parallel() {
		k.sealers <- &seal.Sealer{Recipients: c.recipients}
	}
	begun := Progress{Step: "copying"}
	for i, s := range c.Spans {
		k.remaining += s.Estimate
		for _, p := range c.pieces[i] {
			begun.Keys, begun.Bytes = begun.Keys+p.Keys, begun.Bytes+p.Bytes
			k.account(p)
		}
	}
	begun.TotalBytes = k.estimate()
	k.meter = c.meter(begun)
	return c.each(ctx, len(c.Spans), func(ctx context.Context, i int) error {
		err := k.copySpan(ctx, i)
		if remote.ReasonOf(err) != "" || errors.As(err, new(*bulk.Deleted)) || errors.Is(err, errReplicasDiffer) {
			if now, failure := c.ReadCatalog(ctx); failure == nil && c.areas[c.Spans[i].Area].DroppedFrom(now) {
				return nil // omissions finds that too, because a deletion cannot be undone
			}
		}
		return err
	})
}

// account notes a piece that is in k.pieces.
func (k *copier) account(p piece) {
	k.files++
	if p.Ends {
		estimate := k.Spans[p.Span].Estimate
		k.ended, k.remaining = k.ended+estimate, k.remaining-estimate
		for _, p := range k.pieces[p.Span] {
			k.endedBytes += p.Bytes
		}
	}
}

// estimate returns the bytes of the whole backup. The sizes of regions include old versions, so
// the spans that have ended correct those of the others.
func (k *copier) estimate() uint64 {
	const weight = 1 << 20 // keeps small spans from deciding the ratio
	return k.endedBytes + uint64(float64(k.remaining)*float64(k.endedBytes+weight)/float64(k.ended+weight))
}

func (k *copier) copySpan(ctx context.Context, i int) error {
	a := k.areas[k.Spans[i].Area]
	from, to := k.Spans[i].From, a.End
	if i+1 < len(k.Spans) && k.Spans[i+1].Area == k.Spans[i].Area {
		to = k.Spans[i+1].From
	}
	for _, p := range k.pieces[i] {
		if p.Ends {
			return nil
		}
		from = base.NextKey(p.Last)
	}
	w := &pieceWriter{sealer: <-k.sealers, piece: piece{Span: i}}
	defer func() { k.sealers <- w.sealer }()
	read := tally{meter: k.meter}

	second := comparison{copier: k} // without pages, it does nothing
	traced := &scanopts.Options{OnPage: func(p scanopts.Page) error {
		// A chain records a deletion as a gap instead; see findDeletions.
		if err := bulk.CheckPage(p); err != nil && !k.chain {
			return err
		}
		if !k.Compare {
			return nil
		}
		return second.page(ctx, p)
	}}

	for row, err := range k.Keys(a.Transactional).RowsWith(ctx, k.Timestamp, from, to, traced) {
		if err == nil && !w.fits(row) {
			if err = second.upTo(ctx, row.Key); err == nil {
				err = k.save(ctx, w)
			}
		}
		if err == nil && k.Compare {
			second.sum.Add(row)
		}
		if err == nil {
			err = w.add(row)
		}
		if err == nil {
			err = read.count(ctx, row)
		}
		if err != nil {
			return err
		}
	}
	if err := read.flush(ctx); err != nil {
		return err
	}
	if err := second.finish(ctx); err != nil {
		return err
	}
	w.piece.Ends = true
	return k.save(ctx, w)
}

// save stores the writer's file, notes it in the journal, and begins the next piece.
func (k *copier) save(ctx context.Context, w *pieceWriter) error {
	p := w.piece
	p.Summary, p.Last, p.Compared = w.sum.Summary, bytes.Clone(p.Last), k.Compare
	if p.Keys > 0 {
		stored, err := w.sealer.End()
		if err != nil {
			return err
		}
		if p.File, err = k.folder().Put(ctx, "rows", stored); err != nil {
			return err
		}
	}
	if err := k.journal.Append(record{Written: time.Now(), Piece: &p}); err != nil {
		return err
	}
	w.piece, w.sum = piece{Span: p.Span}, rowfile.Summer{}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pieces[p.Span] = append(k.pieces[p.Span], p)
	k.account(p)
	k.meter.update(func(progress *Progress) { progress.TotalBytes = k.estimate() })
	if k.files > maxFiles {
		return tooManyFiles()
	}
	return nil
}

// pieceWriter collects the rows of one file.
type pieceWriter struct {
	sealer *seal.Sealer
	piece  piece
	sum    rowfile.Summer
}

func (w *pieceWriter) fits(row bulk.Row) bool {
	return w.sum.Keys == 0 || w.sealer.Stored.Len()+row.Size() <= fileStoredBytes && w.sum.Bytes+uint64(row.Size()) <= fileRowBytes
}

func (w *pieceWriter) add(row bulk.Row) error {
	if len(row.Key) > rowfile.MaxKeyBytes || len(row.Value) > rowfile.MaxValueBytes {
		return fmt.Errorf("a key of %d bytes with a value of %d bytes exceeds the limits of a backup, %d and %d",
			len(row.Key), len(row.Value), rowfile.MaxKeyBytes, rowfile.MaxValueBytes)
	}
	if w.sum.Keys == 0 {
		w.piece.First = bytes.Clone(row.Key)
		w.sealer.Stored.Reset()
		w.sealer.Stored.Grow(fileStoredBytes + seal.Window) // doubling would take twice the memory
		if err := w.sealer.Begin(); err != nil {
			return err
		}
		if _, err := io.WriteString(w.sealer, rowfile.Head); err != nil {
			return err
		}
	}
	w.piece.Last, w.piece.LongestKey = row.Key, max(w.piece.LongestKey, len(row.Key))
	w.piece.Deadlines = w.piece.Deadlines || row.Deadline != 0
	w.piece.CompressedEtcd = w.piece.CompressedEtcd || etcdrow.MarksCompression(row.Key, row.Value)
	w.sum.Add(row)
	_, err := w.sealer.Write(w.sum.Encoded)
	return err
}
