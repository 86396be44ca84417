package server

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/kvfields"
	"github.com/flotillakv/flotilla/kv/raw"
)

// scanPage finds out whether a scan has ended at the client's limit of bytes, which is 0 for none.
type scanPage struct{ limit, bytes int }

func (p *scanPage) add(key, value []byte) { p.bytes += len(key) + len(value) }

// mark returns the unknown fields of the response.
func (p *scanPage) mark() []byte {
	if p.limit == 0 || p.bytes < p.limit {
		return nil
	}
	return kvfields.MarkFull(nil)
}

func (p *scanPage) rawResponse(pairs []raw.Pair) *kvrpcpb.RawScanResponse {
	for _, pair := range pairs {
		p.add(pair.Key, pair.Value)
	}
	return &kvrpcpb.RawScanResponse{Kvs: rows(pairs), XXX_unrecognized: p.mark()}
}
