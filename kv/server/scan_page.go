package server

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/raw"
)

// scanPage finds out whether a scan has ended at the client's limit of bytes, which is 0 for none.
type scanPage struct{ limit, bytes int }

func (p *scanPage) add(key, value []byte) { p.bytes += len(key) + len(value) }

func (p *scanPage) full() bool { return p.limit != 0 && p.bytes >= p.limit }

func (p *scanPage) rawResponse(pairs []raw.Pair) *kvrpcpb.RawScanResponse {
	for _, pair := range pairs {
		p.add(pair.Key, pair.Value)
	}

	response := &kvrpcpb.RawScanResponse{Kvs: rows(pairs)}
	if p.full() {
		extpb.RawScanResponse(response).AddPageFull(true)
	}
	return response
}
