package client

import (
	"bytes"
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// Scan describes a read of the keys in [From, To), in ascending order or, with Reverse, in
// descending order. An empty To means no upper bound, and a Limit of 0 means no limit.
// KeyOnly omits the values.
type Scan struct {
	From, To []byte
	Limit    int
	Reverse  bool
	KeyOnly  bool
}

// Scan returns the pairs that s selects, in order. It is not atomic: it reads one page at
// a time, so later pages may show later writes.
func (c *Client) Scan(ctx context.Context, s Scan) ([]Pair, error) {
	p := &pager{client: c, scan: s, page: scanPage,
		from: bytes.Clone(s.From), to: bytes.Clone(s.To)}
	for !p.done() {
		if err := p.next(ctx); err != nil {
			return nil, err
		}
	}
	return p.pairs, nil
}

// pager holds the remaining range of a scan and the pairs read so far.
type pager struct {
	client   *Client
	scan     Scan
	from, to []byte
	page     int // most pairs in the next request
	pairs    []Pair
	atEnd    bool
}

func (p *pager) done() bool {
	return p.atEnd || p.scan.Limit > 0 && len(p.pairs) >= p.scan.Limit ||
		len(p.to) > 0 && bytes.Compare(p.from, p.to) >= 0
}

// next reads one page of one region.
func (p *pager) next(ctx context.Context) error {
	limit := p.page
	if p.scan.Limit > 0 {
		limit = min(limit, p.scan.Limit-len(p.pairs))
	}
	a, r, err := p.client.do(ctx, p.target(limit))
	if err != nil {
		return p.afterRefusal(err, limit)
	}
	kvs := a.(*kvrpcpb.RawScanResponse).Kvs
	for _, kv := range kvs {
		if kv.Error != nil {
			return p.afterRefusal(&Refused{Op: "scan", Reason: kv.Error.GetAbort()}, limit)
		}
		p.add(kv)
	}
	if len(kvs) < limit {
		p.leave(r)
	}
	return nil
}

// afterRefusal reduces the page size. A store rejects a page with too many bytes, because
// a truncated response would look like the end of the region.
func (p *pager) afterRefusal(err error, limit int) error {
	var refusal *Refused
	if limit == 1 || !errors.As(err, &refusal) {
		return err
	}
	p.page = max(1, limit/8)
	return nil
}

func (p *pager) add(kv *kvrpcpb.KvPair) {
	pair := Pair{Key: kv.Key}
	if !p.scan.KeyOnly {
		pair.Value = present(kv.Value)
	}
	p.pairs = append(p.pairs, pair)
	if p.scan.Reverse {
		p.to = kv.Key
		p.atEnd = len(kv.Key) == 0 // below the empty key is nothing; an empty to would be no bound
	} else {
		p.from = after(kv.Key)
	}
}

// leave advances the scan past the region.
func (p *pager) leave(r *region) {
	if p.scan.Reverse {
		p.to = r.meta.StartKey
		p.atEnd = len(p.to) == 0
	} else {
		p.from = r.meta.EndKey
		p.atEnd = len(p.from) == 0
	}
}

func (p *pager) target(limit int) target {
	t := target{name: "scan"}
	cmd := scanCommand{limit: uint32(limit), reverse: p.scan.Reverse, keyOnly: p.scan.KeyOnly}
	if p.scan.Reverse {
		t.find = func(ctx context.Context) (*region, error) { return p.client.regions.locateBefore(ctx, p.to) }
	} else {
		t.find = func(ctx context.Context) (*region, error) { return p.client.regions.locate(ctx, p.from) }
	}
	t.command = func(r *region) command {
		clipped := cmd
		low, high := maxKey(p.from, r.meta.StartKey), minEnd(p.to, r.meta.EndKey)
		if p.scan.Reverse {
			clipped.start, clipped.end = high, low
		} else {
			clipped.start, clipped.end = low, high
		}
		return &clipped
	}
	return t
}

// after returns the smallest key greater than key.
func after(key []byte) []byte { return append(bytes.Clone(key), 0) }

func maxKey(a, b []byte) []byte {
	if bytes.Compare(a, b) >= 0 {
		return a
	}
	return b
}

// minEnd returns the lower of two upper bounds; an empty one is no bound.
func minEnd(a, b []byte) []byte {
	if len(a) == 0 || len(b) > 0 && bytes.Compare(b, a) < 0 {
		return b
	}
	return a
}
