package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/security/guard"
)

var rawGet = register(&command[*kvrpcpb.RawGetRequest, *kvrpcpb.RawGetResponse]{
	method: "RawGet", name: "raw_get", query: traffic.Get, access: guard.Client, probesLeader: true,
	unwrap: (*fromClient).GetRawGet,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error) {
		value, found, err := s.rawOf(req.Context).Get(ctx, ref, req.Cf, req.Key)
		return &kvrpcpb.RawGetResponse{Value: value, NotFound: !found}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawGetResponse {
		return withCause(r, &kvrpcpb.RawGetResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawGetResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawGet{RawGet: a}}
	},
})

func (s *Server) RawGet(ctx context.Context, req *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error) {
	return unary(ctx, s, rawGet, req)
}

var rawBatchGet = register(&command[*kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawBatchGetResponse]{
	method: "RawBatchGet", name: "raw_batch_get", query: traffic.Get, access: guard.Client,
	unwrap: (*fromClient).GetRawBatchGet,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawBatchGetRequest) (*kvrpcpb.RawBatchGetResponse, error) {
		pairs, err := s.rawOf(req.Context).BatchGet(ctx, ref, req.Cf, req.Keys)
		return &kvrpcpb.RawBatchGetResponse{Pairs: rows(pairs)}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawBatchGetResponse {
		return &kvrpcpb.RawBatchGetResponse{RegionError: r.hard()}
	},
	wrap: func(a *kvrpcpb.RawBatchGetResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchGet{RawBatchGet: a}}
	},
})

func (s *Server) RawBatchGet(ctx context.Context, req *kvrpcpb.RawBatchGetRequest) (*kvrpcpb.RawBatchGetResponse, error) {
	return unary(ctx, s, rawBatchGet, req)
}

var rawPut = register(&command[*kvrpcpb.RawPutRequest, *kvrpcpb.RawPutResponse]{
	method: "RawPut", name: "raw_put", query: traffic.Put, access: guard.Client,
	unwrap: (*fromClient).GetRawPut,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error) {
		return &kvrpcpb.RawPutResponse{}, s.rawOf(req.Context).Write(ctx, ref, raw.Write{
			CF: req.Cf, Entries: []raw.Entry{{Key: req.Key, Value: req.Value, TTL: req.Ttl}},
		})
	},
	refuse: func(r refusal) *kvrpcpb.RawPutResponse {
		return withCause(r, &kvrpcpb.RawPutResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawPutResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawPut{RawPut: a}}
	},
})

func (s *Server) RawPut(ctx context.Context, req *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error) {
	return unary(ctx, s, rawPut, req)
}

var rawBatchPut = register(&command[*kvrpcpb.RawBatchPutRequest, *kvrpcpb.RawBatchPutResponse]{
	method: "RawBatchPut", name: "raw_batch_put", query: traffic.Put, access: guard.Client,
	unwrap: (*fromClient).GetRawBatchPut,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawBatchPutRequest) (*kvrpcpb.RawBatchPutResponse, error) {
		ttl, err := ttls(req)
		if err != nil {
			return nil, err
		}
		w := raw.Write{CF: req.Cf, Entries: make([]raw.Entry, len(req.Pairs))}
		for i, p := range req.Pairs {
			w.Entries[i] = raw.Entry{Key: p.GetKey(), Value: p.GetValue(), TTL: ttl(i)}
		}
		for i, expiry := range extpb.RawBatchPutRequest(req).Expiries().Exactly(len(req.Pairs)) {
			w.Entries[i].Expiry = expiry
		}
		if extpb.Context(req.Context).Claim() != 0 {
			return &kvrpcpb.RawBatchPutResponse{}, s.rawOf(req.Context).WriteMissing(ctx, ref, w)
		}
		return &kvrpcpb.RawBatchPutResponse{}, s.rawOf(req.Context).Write(ctx, ref, w)
	},
	refuse: func(r refusal) *kvrpcpb.RawBatchPutResponse {
		return withCause(r, &kvrpcpb.RawBatchPutResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawBatchPutResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchPut{RawBatchPut: a}}
	},
})

func (s *Server) RawBatchPut(ctx context.Context, req *kvrpcpb.RawBatchPutRequest) (*kvrpcpb.RawBatchPutResponse, error) {
	return unary(ctx, s, rawBatchPut, req)
}

// ttls returns the times to live of a batch: none, one for all, or one each. Old
// clients know a single field for all.
func ttls(req *kvrpcpb.RawBatchPutRequest) (of func(i int) uint64, _ error) {
	switch len(req.Ttls) {
	case 0:
		return func(int) uint64 { return req.Ttl }, nil //nolint:staticcheck // the old field
	case 1:
		return func(int) uint64 { return req.Ttls[0] }, nil
	case len(req.Pairs):
		return func(i int) uint64 { return req.Ttls[i] }, nil
	}
	return nil, &request.Invalid{What: "a batch needs no TTL, one TTL, or one for each pair"}
}

var rawDelete = register(&command[*kvrpcpb.RawDeleteRequest, *kvrpcpb.RawDeleteResponse]{
	method: "RawDelete", name: "raw_delete", query: traffic.Delete, access: guard.Client,
	unwrap: (*fromClient).GetRawDelete,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawDeleteRequest) (*kvrpcpb.RawDeleteResponse, error) {
		return &kvrpcpb.RawDeleteResponse{}, s.rawOf(req.Context).Write(ctx, ref, raw.Write{
			CF: req.Cf, Entries: []raw.Entry{{Key: req.Key, Delete: true}},
		})
	},
	refuse: func(r refusal) *kvrpcpb.RawDeleteResponse {
		return withCause(r, &kvrpcpb.RawDeleteResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawDeleteResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawDelete{RawDelete: a}}
	},
})

func (s *Server) RawDelete(ctx context.Context, req *kvrpcpb.RawDeleteRequest) (*kvrpcpb.RawDeleteResponse, error) {
	return unary(ctx, s, rawDelete, req)
}

var rawBatchDelete = register(&command[*kvrpcpb.RawBatchDeleteRequest, *kvrpcpb.RawBatchDeleteResponse]{
	method: "RawBatchDelete", name: "raw_batch_delete", query: traffic.Delete, access: guard.Client,
	unwrap: (*fromClient).GetRawBatchDelete,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawBatchDeleteRequest) (*kvrpcpb.RawBatchDeleteResponse, error) {
		w := raw.Write{CF: req.Cf, Entries: make([]raw.Entry, len(req.Keys))}
		for i, k := range req.Keys {
			w.Entries[i] = raw.Entry{Key: k, Delete: true}
		}
		return &kvrpcpb.RawBatchDeleteResponse{}, s.rawOf(req.Context).Write(ctx, ref, w)
	},
	refuse: func(r refusal) *kvrpcpb.RawBatchDeleteResponse {
		return withCause(r, &kvrpcpb.RawBatchDeleteResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawBatchDeleteResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchDelete{RawBatchDelete: a}}
	},
})

func (s *Server) RawBatchDelete(ctx context.Context, req *kvrpcpb.RawBatchDeleteRequest) (*kvrpcpb.RawBatchDeleteResponse, error) {
	return unary(ctx, s, rawBatchDelete, req)
}

var rawScan = register(&command[*kvrpcpb.RawScanRequest, *kvrpcpb.RawScanResponse]{
	method: "RawScan", name: "raw_scan", query: traffic.Scan, access: guard.Client,
	unwrap: (*fromClient).GetRawScan,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawScanRequest) (*kvrpcpb.RawScanResponse, error) {
		page := scanPage{limit: extpb.PageLimit(extpb.RawScanRequest(req).PageBytes())}
		scan := raw.Scan{CF: req.Cf, Start: req.StartKey, End: req.EndKey, Limit: req.Limit, Reverse: req.Reverse, KeyOnly: req.KeyOnly, Bytes: page.limit}
		scan.Verify = extpb.RawScanRequest(req).Verify()
		if !extpb.RawScanRequest(req).TTLsWanted() {
			pairs, err := s.rawOf(req.Context).Scan(ctx, ref, scan)
			return page.rawResponse(pairs), err
		}
		pairs, seconds, now, err := s.rawOf(req.Context).ScanTTL(ctx, ref, scan)
		answer := page.rawResponse(pairs)
		extpb.SetTTLs(answer, seconds, now)
		return answer, err
	},
	refuse: func(r refusal) *kvrpcpb.RawScanResponse {
		return &kvrpcpb.RawScanResponse{RegionError: r.hard()}
	},
	wrap: func(a *kvrpcpb.RawScanResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawScan{RawScan: a}}
	},
})

func (s *Server) RawScan(ctx context.Context, req *kvrpcpb.RawScanRequest) (*kvrpcpb.RawScanResponse, error) {
	return unary(ctx, s, rawScan, req)
}

var rawBatchScan = register(&command[*kvrpcpb.RawBatchScanRequest, *kvrpcpb.RawBatchScanResponse]{
	method: "RawBatchScan", name: "raw_batch_scan", query: traffic.Scan, access: guard.Client,
	unwrap: (*fromClient).GetRawBatchScan,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawBatchScanRequest) (*kvrpcpb.RawBatchScanResponse, error) {
		scans := make([]raw.Scan, len(req.Ranges))
		for i, r := range req.Ranges {
			scans[i] = raw.Scan{
				CF: req.Cf, Start: r.GetStartKey(), End: r.GetEndKey(), Limit: req.EachLimit, Reverse: req.Reverse, KeyOnly: req.KeyOnly,
			}
			if len(scans[i].End) == 0 && i+1 < len(req.Ranges) { // an open range ends where the next begins
				scans[i].End = req.Ranges[i+1].GetStartKey()
			}
		}
		pairs, err := s.rawOf(req.Context).BatchScan(ctx, ref, scans)
		return &kvrpcpb.RawBatchScanResponse{Kvs: rows(pairs)}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawBatchScanResponse {
		return &kvrpcpb.RawBatchScanResponse{RegionError: r.hard()}
	},
	wrap: func(a *kvrpcpb.RawBatchScanResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchScan{RawBatchScan: a}}
	},
})

func (s *Server) RawBatchScan(ctx context.Context, req *kvrpcpb.RawBatchScanRequest) (*kvrpcpb.RawBatchScanResponse, error) {
	return unary(ctx, s, rawBatchScan, req)
}

var rawDeleteRange = register(&command[*kvrpcpb.RawDeleteRangeRequest, *kvrpcpb.RawDeleteRangeResponse]{
	method: "RawDeleteRange", name: "raw_delete_range", query: traffic.DeleteRange, access: guard.Client,
	unwrap: (*fromClient).GetRawDeleteRange,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawDeleteRangeRequest) (*kvrpcpb.RawDeleteRangeResponse, error) {
		return &kvrpcpb.RawDeleteRangeResponse{}, s.rawOf(req.Context).DeleteRange(ctx, ref, req.Cf, req.StartKey, req.EndKey)
	},
	refuse: func(r refusal) *kvrpcpb.RawDeleteRangeResponse {
		return withCause(r, &kvrpcpb.RawDeleteRangeResponse{RegionError: r.region, Error: r.text})
	},
	wrap: func(a *kvrpcpb.RawDeleteRangeResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawDeleteRange{RawDeleteRange: a}}
	},
})

func (s *Server) RawDeleteRange(ctx context.Context, req *kvrpcpb.RawDeleteRangeRequest) (*kvrpcpb.RawDeleteRangeResponse, error) {
	return unary(ctx, s, rawDeleteRange, req)
}

var rawGetKeyTTL = register(&command[*kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.RawGetKeyTTLResponse]{
	method: "RawGetKeyTTL", name: "raw_get_key_ttl", query: traffic.Get, access: guard.Client,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawGetKeyTTLRequest) (*kvrpcpb.RawGetKeyTTLResponse, error) {
		ttl, found, err := s.rawOf(req.Context).TTL(ctx, ref, req.Cf, req.Key)
		return &kvrpcpb.RawGetKeyTTLResponse{Ttl: ttl, NotFound: !found}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawGetKeyTTLResponse {
		return withCause(r, &kvrpcpb.RawGetKeyTTLResponse{RegionError: r.region, Error: r.text})
	},
})

func (s *Server) RawGetKeyTTL(ctx context.Context, req *kvrpcpb.RawGetKeyTTLRequest) (*kvrpcpb.RawGetKeyTTLResponse, error) {
	return unary(ctx, s, rawGetKeyTTL, req)
}

// A swap whose outcome is unknown must not be sent again by the client's
// library: the second would find the first's value and report a failure.
var rawCompareAndSwap = register(&command[*kvrpcpb.RawCASRequest, *kvrpcpb.RawCASResponse]{
	method: "RawCompareAndSwap", name: "raw_compare_and_swap", query: traffic.Put, access: guard.Client,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawCASRequest) (*kvrpcpb.RawCASResponse, error) {
		swapped, err := s.rawOf(req.Context).CompareAndSwap(ctx, ref, raw.Swap{
			CF: req.Cf, Key: req.Key, Value: req.Value, TTL: req.Ttl, Delete: extpb.RawCASRequest(req).Delete(),
			Previous: req.PreviousValue, PreviousMissing: req.PreviousNotExist,
		})
		return &kvrpcpb.RawCASResponse{
			Succeed: swapped.Done, PreviousNotExist: swapped.PreviousMissing, PreviousValue: swapped.Previous,
		}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawCASResponse {
		r = r.final()
		return withCause(r, &kvrpcpb.RawCASResponse{RegionError: r.region, Error: r.text})
	},
})

func (s *Server) RawCompareAndSwap(ctx context.Context, req *kvrpcpb.RawCASRequest) (*kvrpcpb.RawCASResponse, error) {
	return unary(ctx, s, rawCompareAndSwap, req)
}

var rawChecksum = register(&command[*kvrpcpb.RawChecksumRequest, *kvrpcpb.RawChecksumResponse]{
	method: "RawChecksum", name: "raw_checksum", query: traffic.Scan, access: guard.Client,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.RawChecksumRequest) (*kvrpcpb.RawChecksumResponse, error) {
		if req.Algorithm != kvrpcpb.ChecksumAlgorithm_Crc64_Xor {
			return nil, &unsupported{what: "checksum algorithm " + req.Algorithm.String()}
		}
		ranges := make([]raw.Range, len(req.Ranges))
		for i, r := range req.Ranges {
			ranges[i] = raw.Range{Start: r.GetStartKey(), End: r.GetEndKey()}
		}
		c, err := s.rawOf(req.Context).Checksum(ctx, ref, ranges)
		return &kvrpcpb.RawChecksumResponse{Checksum: c.Sum, TotalKvs: c.Rows, TotalBytes: c.Bytes}, err
	},
	refuse: func(r refusal) *kvrpcpb.RawChecksumResponse {
		return withCause(r, &kvrpcpb.RawChecksumResponse{RegionError: r.hard(), Error: r.text}) // client-go ignores the text
	},
})

func (s *Server) RawChecksum(ctx context.Context, req *kvrpcpb.RawChecksumRequest) (*kvrpcpb.RawChecksumResponse, error) {
	return unary(ctx, s, rawChecksum, req)
}

// rows converts pairs to the protocol's type.
func rows(pairs []raw.Pair) []*kvrpcpb.KvPair {
	if len(pairs) == 0 {
		return nil
	}
	all, out := make([]kvrpcpb.KvPair, len(pairs)), make([]*kvrpcpb.KvPair, len(pairs))
	for i, p := range pairs {
		all[i].Key, all[i].Value = p.Key, p.Value
		out[i] = &all[i]
	}
	return out
}
