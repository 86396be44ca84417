package stores

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// The ledger cannot judge a read that is ahead of the scheduler, because a commit in two phases or on
// another leader may follow below it. Such a read binds only the commit times that the same process
// calculates. So each service remembers the reads that it has served or has let a follower serve.

// A responseJudge sees the response to one request.
type responseJudge func(*tikvpb.BatchCommandsResponse_Response)

// judgeOf returns the judge of a request that has just arrived.
func (s *service) judgeOf(r *tikvpb.BatchCommandsRequest_Request) responseJudge {
	t := s.process.cluster.txns
	for _, c := range []*kvrpcpb.Context{r.GetGet().GetContext(), r.GetBatchGet().GetContext(), r.GetScan().GetContext()} {
		if c.GetRequestSource() == earlySource {
			return s.judgeEarlyRead(c, r)
		}
	}

	in := t.ledger.OnArrival(s.process.machine.ID, s.process.store, r)
	if q := r.GetPrewrite(); q != nil && t.options.keyspaces {
		judgeCommitTime := s.judgeCommitTime(q)
		return func(a *tikvpb.BatchCommandsResponse_Response) {
			t.ledger.OnResponse(in, a)
			judgeCommitTime(a)
		}
	}
	return func(a *tikvpb.BatchCommandsResponse_Response) { t.ledger.OnResponse(in, a) }
}

// judgeEarlyRead records a leader's read. noteQuestions records that of a follower.
func (s *service) judgeEarlyRead(c *kvrpcpb.Context, r *tikvpb.BatchCommandsRequest_Request) responseJudge {
	in := s.regionAt(c.RegionId, c.RegionEpoch.Version)
	return func(a *tikvpb.BatchCommandsResponse_Response) {
		switch scan := r.GetScan(); {
		case c.ReplicaRead:
		case ledger.Succeeded(a.GetGet()):
			s.noteServed(r.GetGet().Version, r.GetGet().Key)
		case ledger.Succeeded(a.GetBatchGet()):
			s.noteServed(r.GetBatchGet().Version, r.GetBatchGet().Keys...)
		case ledger.Succeeded(a.GetScan()) && scan.Reverse:
			s.noteServed(scan.Version, keysIn(in, nil, scan.StartKey)...)
		case ledger.Succeeded(a.GetScan()):
			s.noteServed(scan.Version, keysIn(in, scan.StartKey, nil)...)
		}
	}
}

// noteQuestions records the reads for which the store has given a follower an index.
func (s *service) noteQuestions(request *closedpb.AskRequest, response *closedpb.AskResponse) {
	for i, index := range response.GetIndexes() {
		if q := request.Questions[i]; index != 0 && q.Time != percolator.Newest {
			s.noteServed(q.Time, keysIn(s.regionAt(q.RegionId, q.Version), q.Lower, q.Upper)...)
		}
	}
}

func (s *service) noteServed(at uint64, keys ...[]byte) {
	for _, key := range keys {
		s.reads[string(key)] = max(s.reads[string(key)], at)
	}
}

// judgeCommitTime checks the commit time that the store calculates for a prewrite.
func (s *service) judgeCommitTime(q *kvrpcpb.PrewriteRequest) responseJudge {
	t, machine := s.process.cluster.txns, s.process.machine.ID
	var read uint64
	var copies []string
	for _, m := range q.Mutations {
		read = max(read, s.reads[string(m.Key)])
		id := fmt.Sprintf("%d %s", q.StartVersion, m.Key)
		t.prewrites[id]++
		copies = append(copies, id)
	}

	return func(a *tikvpb.BatchCommandsResponse_Response) {
		commit := max(a.GetPrewrite().GetOnePcCommitTs(), a.GetPrewrite().GetMinCommitTs())
		ahead := base.Physical(commit) > base.Physical(t.oracle.last)
		// A repeated prewrite may return a time that was calculated before the read.
		repeated := slices.ContainsFunc(copies, func(id string) bool { return t.prewrites[id] > 1 })
		switch key := q.Mutations[0].Key; {
		case ahead && string(key) >= quietBound:
			t.world.Fail("transaction %d gets the time %d on %q, where nobody reads early, and the scheduler is at %d: "+
				"the next transaction of its client would miss the commit", q.StartVersion, commit, key, t.oracle.last)
		case commit == 0 || repeated:
		case commit <= read:
			t.world.Fail("machine %d gives transaction %d the time %d, and has served a read of its keys at %d: that snapshot is torn",
				machine, q.StartVersion, commit, read)
		case base.Physical(read) > base.Physical(t.oracle.last):
			t.cluster.tally.Counts[sim.CommitsAfterEarlyReads]++
		}
	}
}

// regionAt returns the descriptor of a replica if it has a version, and otherwise nil.
func (s *service) regionAt(id, version uint64) *metapb.Region {
	if r := s.regionOf(id); r.GetRegionEpoch().GetVersion() == version {
		return r
	}
	return nil
}

// keysIn returns the keys of a region's registers in [lower, upper); an empty upper is the end. It
// returns none if the region is nil.
func keysIn(r *metapb.Region, lower, upper []byte) (keys [][]byte) {
	for _, key := range registerKeys {
		if r != nil && (keyspace.Range{Start: lower, End: upper}).Contains(key) && region.Contains(r, mvcc.EncodeKey(key)) {
			keys = append(keys, key)
		}
	}
	return keys
}
