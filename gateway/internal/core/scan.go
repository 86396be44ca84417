package core

import (
	"cmp"
	"context"
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	defaultPage  = 100
	pageBytes    = 1 << 20
	pairOverhead = 64 // the ETag and the names of the fields
)

// Scan returns one page of a range. A scan of the past has its time in the first page token, because
// an earlier release rejects that. It would ignore a new field, and return the present.
func (c *Call) Scan(ctx context.Context, req *gatewaypb.ScanRequest) (*gatewaypb.ScanResponse, error) {
	if at, ok := strings.CutPrefix(req.PageToken, "at:"); ok {
		first := proto.CloneOf(req)
		first.PageToken = ""
		return c.ScanAt(ctx, first, at)
	}

	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.ScanResponse, error) {
		return c.scan(ctx, t, req, moment{})
	})
}

// ScanAt returns one page of a range as it was at an earlier time.
func (c *Call) ScanAt(ctx context.Context, req *gatewaypb.ScanRequest, at string) (*gatewaypb.ScanResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.ScanResponse, error) {
		when, err := c.past(ctx, t, at)
		if err != nil {
			return nil, err
		}
		return c.scan(ctx, t, req, when)
	})
}

func (c *Call) scan(ctx context.Context, t target, req *gatewaypb.ScanRequest,
	when moment) (*gatewaypb.ScanResponse, error) {
	if req.Limit > MaxPage {
		return nil, Invalid("limit of %d exceeds %d: read several pages with page_token", req.Limit, MaxPage)
	}
	keys, err := rangeOf(req.Prefix, req.Start, req.End)
	if err != nil {
		return nil, err
	}

	scan := fingerprint(c.service.clusterID(), req, t)
	token := pageToken{at: when.at}
	if req.PageToken != "" {
		if token, err = parsePageToken(req.PageToken, scan); err != nil {
			return nil, err
		}
		if when.at != 0 && !when.relative && when.at != token.at {
			return nil, Invalid("page_token belongs to a scan at another time: give the same at for every page")
		}
		keys = keys.resumed(token.next, req.Reverse)
	}

	p := page{call: c, limit: int(cmp.Or(req.Limit, defaultPage)), keysOnly: req.KeysOnly}
	s := client.Scan{From: keys.start, To: keys.end, Limit: p.limit + 1, Reverse: req.Reverse, KeyOnly: req.KeysOnly}
	if t.txn {
		s.Internal = &scanopts.Options{Current: when.at == 0}
		err = t.view(ctx, token.at, func(tx *client.Tx) error {
			err := p.fill(tx.Entries(ctx, s))
			token.at = tx.StartTS() // after the read, which may take a new start
			return err
		})
	} else {
		err = p.fill(rawEntries(ctx, t.kv, s))
	}

	resp := &gatewaypb.ScanResponse{Pairs: p.pairs}
	if t.txn {
		resp.Position = c.service.position(t, token.at)
	}
	if p.more {
		resp.NextPageToken = pageToken{at: token.at, next: p.next}.text(scan)
	}
	return resp, err
}

func rawEntries(ctx context.Context, kv *client.Client, s client.Scan) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for p, err := range kv.RangeTTL(ctx, s) {
			e := client.Entry{Key: p.Key, Value: p.Value}
			if p.Expires != 0 {
				e.Deadline = time.Unix(p.Expires, 0)
			}
			if !yield(e, err) {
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

func (p *page) fill(pairs iter.Seq2[client.Entry, error]) error {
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
		if err := p.call.TryTurn(size); err != nil {
			return err
		}
		if p.call.hold(size) != nil {
			return noRoom(size + pageBytes)
		}
		found := &gatewaypb.Pair{Key: pair.Key, CommitTs: uint64(pair.Commit)}
		found.TtlSeconds, found.Deadline = describeDeadline(pair.Deadline)
		if !p.keysOnly {
			found.Value, found.Etag = pair.Value, etagOf(pair.Value)
		}
		p.pairs = append(p.pairs, found)
	}
	return nil
}
