package client

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Scan describes a read of the keys in [From, To), in ascending order or, with Reverse, in
// descending order. An empty To means no upper bound, and a Limit of 0 means no limit.
// KeyOnly omits the values.
type Scan struct {
	From, To []byte
	Limit    int
	Reverse  bool
	KeyOnly  bool

	// Verify makes the stores verify the checksums of all blocks that they read, so that damage
	// which they have not found yet cannot hide keys. Set it for scans that copy data. It makes
	// short scans on Badger much slower.
	Verify bool

	// Internal is for Flotilla's own programs. Leave it nil.
	Internal *scanopts.Options
}

func (c *Client) rawScan(ctx context.Context, s Scan) (pairs []Pair, err error) {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return nil, err
	}
	s.From, s.To = in.Range(s.From, s.To)
	p := newPager(c, in, nil, s)
	for !p.done() && (s.Limit <= 0 || len(pairs) < s.Limit) {
		page, err := p.next(ctx, p.wanted(len(pairs)))
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, p.strip(page)...)
	}
	return pairs, nil
}

// pager holds the remaining range of a scan. Its caller keeps the scan's limit.
type pager struct {
	client   *Client
	tx       *Tx // nil for raw keys
	keys     *scope.Keys
	scan     Scan
	from, to []byte
	most     int // pairs in one request
	atEnd    bool

	askTTL     bool
	askCommits bool
	rawAnswer  *kvrpcpb.RawScanResponse // of the last page
	txnAnswer  *kvrpcpb.ScanResponse    // likewise
}

// newPager takes a scan whose bounds are whole keys. So are the keys of its pages.
func newPager(c *Client, in *scope.Keys, tx *Tx, s Scan) *pager {
	return &pager{client: c, tx: tx, keys: in, scan: s, most: scanPage, from: s.From, to: s.To}
}

func (p *pager) done() bool { return p.atEnd || len(p.to) > 0 && bytes.Compare(p.from, p.to) >= 0 }

// strip removes the keyspace's prefix from the keys of a page.
func (p *pager) strip(page []Pair) []Pair {
	for i := range page {
		page[i].Key = p.keys.Strip(page[i].Key)
	}
	return page
}

// wanted returns the length of the next page, after some pairs have been read.
func (p *pager) wanted(read int) int {
	if p.scan.Limit > 0 {
		return p.scan.Limit - read
	}
	return scanPage
}

// next returns up to limit pairs of one region. An empty page does not end the scan.
func (p *pager) next(ctx context.Context, limit int) ([]Pair, error) {
	limit = min(limit, p.most)
	kvs, full, r, err := p.read(ctx, limit)
	if err != nil {
		return nil, p.afterRefusal(err, limit)
	}
	page := make([]Pair, len(kvs))
	for i, kv := range kvs {
		if page[i].Key = kv.Key; !p.scan.KeyOnly {
			page[i].Value = present(kv.Value)
		}
	}
	low, high, _ := p.bounds(r) // find has checked them
	if len(kvs) >= limit || full && len(kvs) > 0 {
		last := kvs[len(kvs)-1].Key
		low, high = bytes.Clone(last), base.NextKey(last)
	}
	if err := p.tracePage(r, high); err != nil {
		return nil, err
	}
	if p.scan.Reverse {
		p.to, p.atEnd = low, len(low) == 0
	} else {
		p.from, p.atEnd = high, len(high) == 0
	}
	return page, nil
}

// read sends one request, and reports whether the response has reached pageBytes.
func (p *pager) read(ctx context.Context, limit int) (_ []*kvrpcpb.KvPair, full bool, _ *region, _ error) {
	t := target{name: "scan", find: p.find, command: func(r *region) command { return p.command(r, limit) }}
	if p.tx != nil {
		o := p.scan.Internal
		if o != nil {
			t.avoid = o.Avoid
		}
		a, r, err := p.tx.read(ctx, t)
		if err != nil {
			return nil, false, nil, err
		}
		p.txnAnswer = a.(*kvrpcpb.ScanResponse)
		if o != nil {
			o.Skip -= extpb.ScanResponse(p.txnAnswer).Skipped()
		}
		return p.txnAnswer.Pairs, extpb.ScanResponse(p.txnAnswer).PageFull(), r, nil
	}
	a, r, err := p.client.do(ctx, t)
	if err != nil {
		return nil, false, nil, err
	}
	p.rawAnswer = a.(*kvrpcpb.RawScanResponse)
	kvs := p.rawAnswer.Kvs
	for _, kv := range kvs {
		if kv.Error != nil {
			return nil, false, nil, newRefused("scan", kv.Error.Abort, kv.Error)
		}
	}
	return kvs, extpb.RawScanResponse(p.rawAnswer).PageFull(), r, nil
}

// afterRefusal reduces the page size. A store rejects a page with too many bytes, because
// a truncated response would look like the end of the region.
func (p *pager) afterRefusal(err error, limit int) error {
	if limit == 1 || !mayBeTooLarge(err) {
		return err
	}
	p.most = max(1, limit/8)
	return nil
}

// find returns the region in which the remaining range begins.
func (p *pager) find(ctx context.Context) (r *region, err error) {
	locate, key := p.client.regions.Locate, p.from
	if p.scan.Reverse {
		locate, key = p.client.regions.LocateBefore, p.to
	}
	if len(key) > 0 {
		key = p.keys.Bound(key)
	}
	if r, err = locate(ctx, key); err != nil {
		return nil, err
	}
	if _, _, ok := p.bounds(r); !ok {
		return nil, rawBounds("scan", r)
	}
	return r, nil
}

func rawBounds(op string, r *region) error {
	return &Refused{Op: op, Reason: fmt.Sprintf("region %d is bounded by raw keys: the cluster holds raw keys, not transactions", r.Meta.Id)}
}

// bounds returns the region's bounds as whole keys, and reports whether they are such keys.
func (p *pager) bounds(r *region) (low, high []byte, ok bool) {
	low, lowOK := p.keys.OfBound(r.Meta.StartKey)
	high, highOK := p.keys.OfBound(r.Meta.EndKey)
	return low, high, lowOK && highOK
}

func (p *pager) command(r *region, limit int) command {
	low, high, _ := p.bounds(r) // find has checked them
	cmd := wire.RawScan{Start: maxKey(p.from, low), End: minEnd(p.to, high), Limit: uint32(limit), Reverse: p.scan.Reverse, KeyOnly: p.scan.KeyOnly, AskTTL: p.askTTL}
	cmd.Verify = p.scan.Verify
	if cmd.Reverse {
		cmd.Start, cmd.End = cmd.End, cmd.Start
	}
	if p.tx == nil {
		return &cmd
	}

	scan := &wire.Scan{RawScan: cmd, At: p.tx.start, Passed: p.tx.passing(), IgnoresLocks: p.tx.ignoresLocks, Commits: p.askCommits}
	scan.KeepOverdue = p.tx.keepsOverdue()
	if o := p.scan.Internal; o != nil {
		scan.Heads, scan.Skip = o.Heads, o.Skip
		scan.KeepOverdue = scan.KeepOverdue && !o.Current
	}
	return scan
}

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
