package etcdstore

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

const (
	maxSummaryItems = 2048
	maxSummaryKey   = 256 // a longer key is recorded as a prefix of this length

	// maxUnmergedItems limits the memory of a summaryBuilder.
	maxUnmergedItems = 16 * maxSummaryItems
)

// summary says which keys may have changed in the revisions [from, to). It may name too many keys,
// and revisions that are too late, but never omits a change. It is immutable.
type summary struct {
	from, to int64
	items    []summaryItem // in the order of their keys; a prefix may contain later items
}

// keySet is one key, or all keys that begin with it.
type keySet struct {
	key    string
	prefix bool
}

type summaryItem struct {
	keySet
	revision int64 // of the last change
}

// Unchanged implements [Summary].
func (s *summary) Unchanged(key, end string, since int64) bool {
	if since < s.from {
		return false
	}

	for _, item := range s.items {
		if item.revision >= since && item.overlaps(key, end) {
			return false
		}
	}
	return true
}

func (k keySet) overlaps(key, end string) bool {
	if k.key < key {
		return k.prefix && strings.HasPrefix(key, k.key)
	}
	return end == "" || k.key < end
}

// summaryBuilder has the last revision of each item of a summary that is being extended.
type summaryBuilder map[keySet]int64

func (b summaryBuilder) addItems(items []summaryItem) {
	for _, item := range items {
		b[item.keySet] = item.revision
	}
}

// add records a change, which must not be older than any that the builder has.
func (b summaryBuilder) add(key []byte, revision int64) {
	b[keySet{string(key[:min(len(key), maxSummaryKey)]), len(key) > maxSummaryKey}] = revision

	if len(b) >= maxUnmergedItems {
		merged := b.items(maxSummaryItems)
		clear(b)
		b.addItems(merged)
	}
}

// items returns at most limit items that cover all changes.
func (b summaryBuilder) items(limit int) []summaryItem {
	all := make([]summaryItem, 0, len(b))
	for keys, revision := range b {
		all = append(all, summaryItem{keys, revision})
	}
	slices.SortFunc(all, compareItems)

	merged := appendMerged(nil, all, limit)
	slices.SortFunc(merged, compareItems)
	return merged
}

func compareItems(a, b summaryItem) int {
	return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.revision, b.revision))
}

// appendMerged appends at most limit items that cover some sorted ones.
//
// It divides the items into branches, by the byte after their common prefix. Each branch gets an
// equal share of the limit, and the large ones also get what the small ones leave. So a million keys
// under /events/ are merged with each other, while ten under /config/ keep their exact revisions. Only
// if there are more branches than the limit allows does the common prefix replace them.
func appendMerged(merged, items []summaryItem, limit int) []summaryItem {
	if len(items) <= limit {
		return append(merged, items...)
	}

	common := commonPrefix(items[0].key, items[len(items)-1].key)
	branches := branchesAt(items, len(common))
	if len(branches) > limit {
		latest := slices.MaxFunc(items, func(a, b summaryItem) int { return cmp.Compare(a.revision, b.revision) })
		return append(merged, summaryItem{keySet{key: common, prefix: true}, latest.revision})
	}

	slices.SortStableFunc(branches, func(a, b []summaryItem) int { return len(a) - len(b) })
	full := len(merged) + limit
	for i, branch := range branches {
		merged = appendMerged(merged, branch, (full-len(merged))/(len(branches)-i))
	}
	return merged
}

// branchesAt groups sorted items by the byte at an offset, up to which their keys are equal. An item
// that ends there is a branch by itself.
func branchesAt(items []summaryItem, offset int) (branches [][]summaryItem) {
	for len(items) > 0 {
		first, n := items[0].key, 1
		for len(first) > offset && n < len(items) && items[n].key[offset] == first[offset] {
			n++
		}
		branches, items = append(branches, items[:n]), items[n:]
	}
	return branches
}

func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

func (s *summary) encode() []byte {
	var payload []byte
	var previous string
	for _, item := range s.items {
		var prefix int64
		if item.prefix {
			prefix = 1
		}

		shared := len(commonPrefix(previous, item.key))
		for _, n := range []int64{item.revision - s.from, prefix, int64(shared), int64(len(item.key) - shared)} {
			payload = binary.AppendVarint(payload, n)
		}
		payload, previous = append(payload, item.key[shared:]...), item.key
	}
	return rowValue(payload, s.from, s.to, int64(len(s.items)))
}

// decodeSummary returns nil for a missing or damaged row, which the next compaction then replaces.
func decodeSummary(value []byte) *summary {
	s := new(summary)
	var count int64
	payload, err := parseRowValue(value, &s.from, &s.to, &count)
	if err != nil || count < 0 || count > maxSummaryItems {
		return nil
	}

	var key string
	for range count {
		var offset, prefix, shared, rest int64
		payload, err = parseNumbers(payload, []*int64{&offset, &prefix, &shared, &rest})
		if err != nil || min(offset, shared, rest) < 0 {
			return nil
		}
		if shared > int64(len(key)) || rest > int64(len(payload)) || shared+rest > maxSummaryKey {
			return nil
		}

		key, payload = key[:shared]+string(payload[:rest]), payload[rest:]
		s.items = append(s.items, summaryItem{keySet{key, prefix != 0}, s.from + offset})
	}

	if len(payload) > 0 {
		return nil
	}
	return s
}
