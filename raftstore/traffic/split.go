package traffic

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Span holds the first and the last key that one request touched.
type Span struct {
	First, Last []byte
	turn        int // of its Add
}

// Samples is a uniform random sample of a region's requests. Rand must be set before Add.
type Samples struct {
	Rand *rand.Rand
	kept []Span
	seen int
}

// maxSamples is how many spans are kept; minSamples how many a decision needs.
const (
	maxSamples = 64
	minSamples = 32
)

// Add offers a span to the sample, and copies its keys if it keeps it.
func (s *Samples) Add(r Span) {
	s.seen++
	at := len(s.kept)
	if at < maxSamples {
		s.kept = append(s.kept, Span{})
	} else if at = s.Rand.IntN(s.seen); at >= maxSamples {
		return
	}
	s.kept[at] = Span{slices.Clone(r.First), slices.Clone(r.Last), s.seen}
}

// Take removes and returns the sampled spans.
func (s *Samples) Take() []Span {
	taken := s.kept
	s.kept, s.seen = nil, 0
	return taken
}

// A key is worth a split if it divides the sampled requests almost evenly, and few of them span it.
const (
	maxImbalance = 0.25 // difference of the two sides, divided by their sum
	maxContained = 0.5  // share of requests that span the key
)

// SplitKey returns the key that divides the sampled requests best. It returns nil if no key is
// worth a split, as when most requests touch one key or scan the whole region.
func SplitKey(r *metapb.Region, spans []Span) (best []byte) {
	if len(spans) < minSamples {
		return nil
	}
	least := maxImbalance
	for _, candidate := range spans {
		key := candidate.First
		if bytes.Compare(key, r.StartKey) <= 0 || !region.Contains(r, key) {
			continue
		}
		left, right := 0, 0
		for _, s := range spans {
			switch {
			case bytes.Compare(s.Last, key) < 0:
				left++
			case bytes.Compare(s.First, key) >= 0:
				right++
			}
		}
		contained := float64(len(spans)-left-right) / float64(len(spans))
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

// Lasts reports whether key divides the earlier half of the sample as well as the later half. It
// does not if keys arrive in order: the load has then left one part by the time of the split.
func Lasts(key []byte, spans []Span) bool {
	spans = slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return a.turn - b.turn })
	for _, half := range [][]Span{spans[:len(spans)/2], spans[len(spans)/2:]} {
		left := 0
		for _, s := range half {
			if bytes.Compare(s.First, key) < 0 {
				left++
			}
		}
		if 4*min(left, len(half)-left) < len(half) {
			return false
		}
	}
	return true
}
