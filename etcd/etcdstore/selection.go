package etcdstore

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// passingBytes is how much a read accounts for the keys that it passes. They are in memory only
	// while their page of the stores is.
	passingBytes = 2 << 20

	// A sorted read drops no candidates before it has so many bytes. The order of equal keys is not
	// defined, but is the same as in etcd up to here.
	candidateBytes = 1 << 20
)

// selections has the requests that filter or sort a range. etcd's evaluator reads the whole range for
// those, and shows Range neither the filter nor the limit. It does pass on the request's key, whose
// address therefore identifies the request.
type selections map[*byte]*pb.RangeRequest

func (s *selections) add(req *pb.RangeRequest) {
	sorted := req.Limit > 0 && !txn.IsDefaultOrdering(req.SortTarget, req.SortOrder)
	if len(req.Key) == 0 || len(req.RangeEnd) == 0 || req.CountOnly || !sorted && !txn.HasRevisionFilters(req) {
		return
	}

	if *s == nil {
		*s = make(selections)
	}
	req.Key = bytes.Clone(req.Key) // another operation may share the original
	(*s)[&req.Key[0]] = req
}

// of returns the request that has this key, or nil.
func (s selections) of(key []byte) *pb.RangeRequest {
	if len(key) == 0 {
		return nil
	}
	return s[&key[0]]
}

func passesFilters(req *pb.RangeRequest, kv *mvccpb.KeyValue) bool {
	within := func(revision, least, most int64) bool {
		return (least == 0 || revision >= least) && (most == 0 || revision <= most)
	}
	return within(kv.ModRevision, req.MinModRevision, req.MaxModRevision) &&
		within(kv.CreateRevision, req.MinCreateRevision, req.MaxCreateRevision)
}

// CompareBy compares two keys in the ascending order of a sort target.
func CompareBy(target pb.RangeRequest_SortTarget, a, b *mvccpb.KeyValue) int {
	switch target {
	case pb.RangeRequest_KEY:
		return bytes.Compare(a.Key, b.Key)
	case pb.RangeRequest_VERSION:
		return cmp.Compare(a.Version, b.Version)
	case pb.RangeRequest_CREATE:
		return cmp.Compare(a.CreateRevision, b.CreateRevision)
	case pb.RangeRequest_MOD:
		return cmp.Compare(a.ModRevision, b.ModRevision)
	}
	return bytes.Compare(a.Value, b.Value)
}

// selection collects the keys that may be in the response to a request. The evaluator sorts them and
// applies the limit. It needs one key more than that to know whether more follow.
type selection struct {
	keyReader
	request *pb.RangeRequest

	candidates []*mvccpb.KeyValue
	size       int // of the candidates
	passed     int // bytes of the other keys
	accounted  int
	nextDrop   int // the size at which a sorted read drops candidates
}

// selectKeys returns the candidates in the rows [from, to), and the number of all keys there. In the
// order of the keys, it reads only until it has enough.
func (r keyReader) selectKeys(req *pb.RangeRequest, from, to []byte) (_ []*mvccpb.KeyValue, count int) {
	s := selection{keyReader: r, request: req, nextDrop: candidateBytes}
	inOrder := req.SortTarget == pb.RangeRequest_KEY
	rows := client.Scan{From: from, To: to, Reverse: inOrder && req.SortOrder == pb.RangeRequest_DESCEND}
	if inOrder {
		rows.Limit = expectedRows(req.Limit) + min(expectedRows(req.Limit), 1)
	}

	complete := true
	r.visitRows(rows, func(row, value []byte) (more bool) {
		count++
		s.consider(row, value)
		complete = !inOrder || !s.hasEnough()
		return complete
	})

	if !complete {
		count = r.count(from, to, nil)
	}
	return s.candidates, count
}

func (s *selection) hasEnough() bool {
	return s.request.Limit > 0 && int64(len(s.candidates)) > s.request.Limit
}

func (s *selection) consider(row, value []byte) {
	kv := s.decodeRow(row, value)
	if passesFilters(s.request, kv) {
		// A few keys must not keep the memory of all rows that have arrived with them.
		kv.Key, kv.Value = bytes.Clone(kv.Key), bytes.Clone(kv.Value)
		s.candidates, s.size = append(s.candidates, kv), s.size+keyValueSize(kv)
	} else {
		s.passed += keyValueSize(kv)
	}

	if s.size >= s.nextDrop && s.hasEnough() {
		s.dropLosers()
	}

	needed := s.size + s.passed // a write delays all others while it reads, so its limit counts every key
	if s.batch == nil {
		needed = s.size + min(s.passed, passingBytes)
	}
	if needed > s.accounted {
		s.account(needed - s.accounted)
		s.accounted = needed
	}
}

// dropLosers keeps the candidates that are first in the order of the request.
func (s *selection) dropLosers() {
	slices.SortStableFunc(s.candidates, func(a, b *mvccpb.KeyValue) int {
		if s.request.SortOrder == pb.RangeRequest_DESCEND {
			a, b = b, a
		}
		return CompareBy(s.request.SortTarget, a, b)
	})

	kept := int(s.request.Limit) + 1
	for _, kv := range s.candidates[kept:] {
		s.size, s.passed = s.size-keyValueSize(kv), s.passed+keyValueSize(kv)
	}
	s.candidates = slices.Delete(s.candidates, kept, len(s.candidates))
	s.nextDrop = max(s.size+s.size/2, candidateBytes)
}
