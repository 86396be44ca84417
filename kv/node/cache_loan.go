package node

import (
	"math"
	"runtime/metrics"

	"github.com/flotillakv/flotilla/engine"
)

// The memory that the shares leave is promised to the largest answer, to watches and to windows,
// which seldom use it. pebble's cache borrows a part of it meanwhile.
const (
	// loanShare is that part. Without cgo the cache is on Go's heap, where garbage doubles its cost.
	loanShare = 4

	// maxLoan bounds the number of blocks that each garbage collection has to visit.
	maxLoan = 4 << 30
)

// cacheLoan returns how much of the spare memory the cache may borrow.
func cacheLoan(spare int64) int64 { return min(max(spare, 0)/loanShare, maxLoan) / mib * mib }

// loanDue returns how much of its loan the cache must give back: nothing while the live heap is
// below half of the limit, and everything from three quarters on. The loan is smaller than the
// distance between the two, so the size of the cache settles instead of swinging.
func loanDue(loan, live, limit int64) int64 {
	kept := engine.Slack(float64(live)/float64(limit), 0.5, 0.75)
	return loan - int64(kept*float64(loan))
}

// cacheWithheld returns the part of the cache's loan that is due now.
func (n *Node) cacheWithheld() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return loanDue(n.memory.loan, int64(samples[0].Value.Uint64()), n.processLimit())
}

// processLimit returns the memory limit of the process. Other stores or roles may share the heap, so
// the runtime's limit counts if there is one.
func (n *Node) processLimit() int64 {
	samples := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	if limit := int64(samples[0].Value.Uint64()); limit != math.MaxInt64 && limit != 0 {
		return limit
	}
	return int64(n.config.Storage.MemoryLimit)
}
