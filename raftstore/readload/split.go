package readload

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Read holds the first and the last key that one read touched.
type Read struct{ First, Last []byte }

// Samples is a uniform random sample of a region's reads. Rand must be set before Add.
type Samples struct {
	Rand *rand.Rand
	kept []Read
	seen int
}

// maxSamples is how many reads are kept; minSamples how many a decision needs.
const (
	maxSamples = 64
	minSamples = 32
)

// Add offers a read to the sample, and copies its keys if it keeps it.
func (s *Samples) Add(r Read) {
	s.seen++
	at := len(s.kept)
	if at < maxSamples {
		s.kept = append(s.kept, Read{})
	} else if at = s.Rand.IntN(s.seen); at >= maxSamples {
		return
	}
	s.kept[at] = Read{slices.Clone(r.First), slices.Clone(r.Last)}
}

// Take removes and returns the sampled reads.
func (s *Samples) Take() []Read {
	taken := s.kept
	s.kept, s.seen = nil, 0
	return taken
}

// A key is worth a split if it divides the sampled reads almost evenly, and few of them span it.
const (
	maxImbalance = 0.25 // difference of the two sides, divided by their sum
	maxContained = 0.5  // share of reads that span the key
)

// SplitKey returns the key that divides the sampled reads best. It returns nil if no key is
// worth a split, as when most reads get one key or scan the whole region.
func SplitKey(r *metapb.Region, reads []Read) (best []byte) {
	if len(reads) < minSamples {
		return nil
	}
	least := maxImbalance
	for _, candidate := range reads {
		key := candidate.First
		if bytes.Compare(key, r.StartKey) <= 0 || !region.Contains(r, key) {
			continue
		}
		left, right := 0, 0
		for _, read := range reads {
			switch {
			case bytes.Compare(read.Last, key) < 0:
				left++
			case bytes.Compare(read.First, key) >= 0:
				right++
			}
		}
		contained := float64(len(reads)-left-right) / float64(len(reads))
		if left == 0 || contained > maxContained {
			continue
		}
		imbalance := float64(max(left, right)-min(left, right)) / float64(left+right)
		if imbalance < least || imbalance == least && (best == nil || bytes.Compare(key, best) < 0) {
			best, least = key, imbalance
		}
	}
	return best
}
