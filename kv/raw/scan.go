package raw

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Scan describes a read of part of a region.
//
// Forward it covers [Start, End). Backward it covers [End, Start), from the upper end down. An
// empty bound is unbounded. Start must be in the region; an End beyond the region is cut to it.
type Scan struct {
	CF         string
	Start, End []byte
	Limit      uint32
	Reverse    bool
	KeyOnly    bool
	Bytes      int  // if not 0, the scan ends with the row that brings its keys and values to this size
	Verify     bool // fail if damage may have hidden rows; see engine.Verify
}

// Scan returns up to Limit rows: fewer only when the region has no more, or they have reached Bytes.
func (kv *KV) Scan(ctx context.Context, ref region.Ref, s Scan) ([]Pair, error) {
	return kv.BatchScan(ctx, ref, []Scan{s})
}

// ScanTTL is like Scan, and also returns how many seconds each row has left at the Unix time now.
func (kv *KV) ScanTTL(ctx context.Context, ref region.Ref, s Scan) (pairs []Pair, seconds []uint64, now uint64, err error) {
	c := collector{withTTL: true}
	if err := kv.collect(ctx, ref, []Scan{s}, &c); err != nil {
		return nil, nil, 0, err
	}
	return c.pairs, c.ttls, uint64(c.now), nil
}

// BatchScan returns the rows of several scans, one after the other. All see the
// same state.
func (kv *KV) BatchScan(ctx context.Context, ref region.Ref, scans []Scan) ([]Pair, error) {
	var c collector
	if err := kv.collect(ctx, ref, scans, &c); err != nil {
		return nil, err
	}
	return c.pairs, nil
}

func (kv *KV) collect(ctx context.Context, ref region.Ref, scans []Scan, c *collector) error {
	if len(scans) > kv.limits.BatchKeys {
		return request.Invalidf("batch of %d scans is larger than %d", len(scans), kv.limits.BatchKeys)
	}
	for i := range scans {
		if err := kv.checkScan(&scans[i]); err != nil {
			return err
		}
	}
	view, err := kv.View(ctx, ref)
	if err != nil {
		return err
	}
	defer view.Close()

	c.size, c.now = kv.answer(), view.clock
	defer c.size.Done()
	for i := range scans {
		if err := view.scan(&scans[i], c); err != nil {
			return err
		}
	}
	return nil
}

func (kv *KV) checkScan(s *Scan) error {
	if err := checkFamily(s.CF); err != nil {
		return err
	}
	return kv.limits.CheckScan(s.Limit)
}

func (v *View) scan(s *Scan, c *collector) error {
	if s.Limit == 0 {
		return nil
	}
	left, bytes := s.Limit, 0
	return v.eachRow(s, func(key, value []byte, ttl uint64) (bool, error) {
		if s.KeyOnly {
			value = nil
		}
		left--
		bytes += len(key) + len(value)
		return left > 0 && (s.Bytes == 0 || bytes < s.Bytes), c.add(key, value, ttl)
	})
}

// eachRow calls visit for each unexpired row between the bounds of a Scan, until visit
// returns false. Key and value are valid only during the call. Values are always read,
// because they hold the expiry.
func (v *View) eachRow(s *Scan, visit func(key, value []byte, ttl uint64) (more bool, err error)) error {
	start, end, reverse := v.kv.stored(s.Start), v.kv.stored(s.End), s.Reverse
	if err := request.CheckBegin(v.snapshot.Region(), start, reverse); err != nil {
		return v.kv.asSent(err)
	}
	if reverse {
		start, end = end, start
	}
	lower, upper, empty := request.Clip(v.snapshot.Region(), start, end)
	if empty {
		return nil
	}
	it := v.snapshot.Iterator(engine.Raw, engine.IterOptions{Lower: lower, Upper: upper, Reverse: reverse})
	stoppedAt, err := v.visitAll(it, visit)
	if err == nil && s.Verify {
		// Only the page is verified. Otherwise each page would cost as much as its region.
		if stoppedAt != nil && reverse {
			lower = stoppedAt
		} else if stoppedAt != nil {
			upper = base.NextKey(stoppedAt)
		}
		err = engine.Verify(v.snapshot, engine.Raw, lower, upper)
	}
	if closeErr := it.Close(); err == nil {
		err = closeErr
	}
	return err
}

// visitAll returns the stored key at which visit has ended the iteration, if it has.
func (v *View) visitAll(it engine.Iterator, visit func(key, value []byte, ttl uint64) (bool, error)) (stoppedAt []byte, _ error) {
	var key []byte
	for ok := it.First(); ok; ok = it.Next() {
		stored, err := it.Value()
		if err != nil {
			return nil, err
		}
		value, expiry, err := DecodeValue(stored)
		if err != nil {
			return nil, err
		}
		if v.clock.expired(expiry) {
			continue
		}
		if !v.kv.encoded {
			key = it.Key()
		} else if key, ok = mvcc.AppendDecoded(key[:0], it.Key()); !ok {
			return nil, errNotEncoded
		}
		if more, err := visit(key, value, v.clock.left(expiry)); err != nil || !more {
			return it.Key(), err
		}
	}
	return nil, it.Err()
}

// collector copies rows, because an iterator reuses its buffers.
type collector struct {
	pairs []Pair
	size  request.Answer
	slab  request.Slab

	withTTL bool
	ttls    []uint64 // of the pairs
	now     clock
}

func (c *collector) add(key, value []byte, ttl uint64) error {
	if err := c.size.Add(key, value); err != nil {
		return err
	}
	c.pairs = append(c.pairs, Pair{Key: c.slab.Copy(key), Value: c.slab.Copy(value)})
	if c.withTTL {
		c.ttls = append(c.ttls, ttl)
	}
	return nil
}
