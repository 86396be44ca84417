package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
)

// A serializable transaction takes effect at its commit timestamp, so all that it has read must
// still be true then. Its locks ensure that for the keys that it has seen. Nothing locks the gaps
// between the keys of a scan, so the commit looks for keys that were inserted there (phantoms):
//
//  1. It prewrites for two phases, and takes the commit timestamp.
//  2. It scans the ranges again at that timestamp, past its own locks. Every key that the first scans
//     returned is locked by now, so any key that is not part of the commit is new.
//  3. It commits the primary key.
//
// The second scan is an ordinary read. It sees every insert that commits at or before its timestamp,
// or meets its lock, and a store calculates a later timestamp for an insert that arrives afterwards.
//
// For example, T1 and the newer T2 both find a room free, and both prewrite a booking. Each then
// meets the other's lock. As in a prewrite, a transaction waits only for older ones, so T1 rolls
// back and T2 commits. The next attempt of T1 waits for T2 in its first scan, and cannot disturb it.

// scanSet records the parts of ranges that a serializable transaction has consumed.
type scanSet struct {
	parts []*scannedPart
	bytes int // of the bounds that the scans were given
}

// scannedPart is the part of one scan that has reached the caller. The methods that extend it do
// nothing on a nil part.
type scannedPart struct {
	whole    readRange
	reverse  bool
	last     []byte // the last key that the scan has returned, or nil
	complete bool
}

// fits reports whether another scan stays within the limits.
func (s *scanSet) fits(scan Scan) bool {
	return len(s.parts) < maxReadKeys && s.bytes+len(scan.From)+len(scan.To) <= maxReadKeyBytes
}

// begin returns the part of a new scan, which is still empty.
func (s *scanSet) begin(scan Scan) *scannedPart {
	part := &scannedPart{whole: readRange{bytes.Clone(scan.From), bytes.Clone(scan.To)}, reverse: scan.Reverse}
	s.parts = append(s.parts, part)
	s.bytes += len(scan.From) + len(scan.To)
	return part
}

func (p *scannedPart) extendTo(key []byte) {
	if p != nil {
		p.last = append(p.last[:0], key...)
	}
}

func (p *scannedPart) extendToEnd() {
	if p != nil {
		p.complete = true
	}
}

// bounds returns the keys that the part covers, and false if there are none. A forward scan's last
// key is left out, because it is locked.
func (p *scannedPart) bounds() (readRange, bool) {
	r := p.whole
	switch {
	case p.complete:
	case p.last == nil:
		return r, false
	case p.reverse:
		r.from = p.last
	default:
		r.to = p.last
	}
	return r, len(r.to) == 0 || bytes.Compare(r.from, r.to) < 0
}

// ranges returns the union of the parts, so that no key is validated twice.
func (s *scanSet) ranges() (union []readRange) {
	var all []readRange
	for _, part := range s.parts {
		if r, ok := part.bounds(); ok {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b readRange) int { return bytes.Compare(a.from, b.from) })

	for _, r := range all {
		last := len(union) - 1
		switch {
		case last >= 0 && len(union[last].to) == 0:
			return union
		case last < 0 || bytes.Compare(r.from, union[last].to) > 0:
			union = append(union, r)
		case len(r.to) == 0 || bytes.Compare(r.to, union[last].to) > 0:
			union[last].to = r.to
		}
	}
	return union
}

// validateScans returns ErrConflict if a scanned range has a new key at the commit timestamp.
func (k *committer) validateScans(ctx context.Context, commit uint64) error {
	tx := k.tx
	reader := &Tx{client: tx.client, keys: tx.keys, start: commit, validates: tx.start, passed: []uint64{tx.start}}
	scans := &tasks.Batch{
		Env: tx.client.options.Env, Len: len(k.scanned), Workers: maxGroups, Prefer: mayRunAgain,
		Cut: func(from int) int { return from + 1 },
		Serve: func(ctx context.Context, from, _ int) (int, error) {
			return 1, k.validateRange(ctx, reader, k.scanned[from])
		},
	}
	return scans.Run(ctx)
}

func (k *committer) validateRange(ctx context.Context, reader *Tx, r readRange) error {
	pages := newPager(reader.client, reader.keys, reader, Scan{From: r.from, To: r.to, KeyOnly: true})
	for !pages.done() {
		page, err := pages.next(ctx, scanPage)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(page, k.isPhantom) {
			return ErrConflict
		}
	}
	return nil
}

func (k *committer) isPhantom(p Pair) bool {
	_, locked := slices.BinarySearchFunc(k.items, p.Key, func(it item, key []byte) int { return bytes.Compare(it.key, key) })
	return !locked
}
