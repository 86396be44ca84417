package readload

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Read is what one read has touched: the first key and the last.
type Read struct{ First, Last []byte }

// Samples are some of the reads of a region, every read as likely as any other. The
// zero value is empty.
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

// Add takes a read in. The keys are copied when they are kept.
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

// Take empties the samples.
func (s *Samples) Take() []Read {
	taken := s.kept
	s.kept, s.seen = nil, 0
	return taken
}

// What a key must do to the sampled reads to be worth a split: nearly as many on
// one side as on the other, and few that would touch both regions.
const (
	maxImbalance = 0.25 // difference of the sides, of their sum
	maxContained = 0.5  // reads on both sides, of all
)

// SplitKey is the key that parts the sampled reads best, nil if none is worth a
// split: most reads are of one key, or walk over the whole region.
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
