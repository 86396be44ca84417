package core

import (
	"cmp"
	"context"
	"iter"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	defaultPage  = 100
	pageBytes    = 1 << 20
	pairOverhead = 64 // the ETag and the names of the fields
)

// Scan returns one page of a range.
func (c *Call) Scan(ctx context.Context, req *gatewaypb.ScanRequest) (*gatewaypb.ScanResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.ScanResponse, error) {
		if req.Limit > MaxPage {
			return nil, Invalid("limit of %d exceeds %d: read several pages with page_token", req.Limit, MaxPage)
		}
		keys, err := rangeOf(req.Prefix, req.Start, req.End)
		if err != nil {
			return nil, err
		}
		scan := fingerprint(c.service.clusterID(), req, t.txn)
		var token pageToken
		if req.PageToken != "" {
			if token, err = t.parsePageToken(req.PageToken, scan); err != nil {
				return nil, err
			}
			keys = keys.resumed(token.next, req.Reverse)
		}
		p := page{call: c, limit: int(cmp.Or(req.Limit, defaultPage)), keysOnly: req.KeysOnly}
		s := client.Scan{From: keys.start, To: keys.end, Limit: p.limit + 1, Reverse: req.Reverse, KeyOnly: req.KeysOnly}
		view := func(tx *client.Tx) error {
			token.at = tx.StartTS()
			return p.fill(tx.Range(ctx, s))
		}
		switch {
		case !t.txn:
			err = p.fill(rawPairs(ctx, t.kv, s))
		case token.at == 0:
			err = t.kv.View(ctx, view)
		default:
			err = t.kv.ViewAt(ctx, token.at, view)
		}
		resp := &gatewaypb.ScanResponse{Pairs: p.pairs}
		if t.txn {
			resp.Position = c.service.position(t, token.at)
		}
		if p.more {
			resp.NextPageToken = pageToken{at: token.at, next: p.next}.text(t.inKeyspace(scan))
		}
		return resp, err
	})
}

func rawPairs(ctx context.Context, kv *client.Client, s client.Scan) iter.Seq2[client.Pair, error] {
	return func(yield func(client.Pair, error) bool) {
		for p, err := range kv.RangeTTL(ctx, s) {
			if !yield(p.Pair, err) {
				return
			}
		}
	}
}

// page collects the pairs of one response. It reads one pair more, to know whether it is the last.
type page struct {
	call     *Call
	limit    int
	keysOnly bool

	pairs []*gatewaypb.Pair
	more  bool
	next  []byte
}

func (p *page) fill(pairs iter.Seq2[client.Pair, error]) error {
	size := 0
	for pair, err := range pairs {
		if err != nil {
			return err
		}
		if len(p.pairs) == p.limit || size >= pageBytes {
			p.more, p.next = true, pair.Key
			break
		}
		size += len(pair.Key) + len(pair.Value) + pairOverhead
		if p.call.hold(size) != nil {
			return noRoom(size + pageBytes)
		}
		found := &gatewaypb.Pair{Key: pair.Key}
		if !p.keysOnly {
			found.Value, found.Etag = pair.Value, etagOf(pair.Value)
		}
		p.pairs = append(p.pairs, found)
	}
	return nil
}
