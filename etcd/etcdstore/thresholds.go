package etcdstore

// Thresholds has the sizes from which a range counts as large.
type Thresholds struct {
	ShortCount  int // rows that are counted one by one, which costs less than a pass over the tail
	CountStep   int // rows that the stores count before they return a key, and the usual length of a counted range
	RecentBytes int // of the changes that connect the counted ranges with earlier bases

	ListAfterBytes int // after which the rest of a list is divided into parts
	ListBytes      int // of one part

	// KeptDeletionBytes is the size of a write's changes from which its deletions omit the previous
	// values. Watchers of a smaller deletion get the values without a read.
	KeptDeletionBytes int
}

// UsualThresholds applies to every Store. Only tests with few keys change it, before they open one.
var UsualThresholds = Thresholds{
	ShortCount: 64, CountStep: 4 << 10, RecentBytes: 1 << 20,
	ListAfterBytes: 256 << 10, ListBytes: 768 << 10,
	KeptDeletionBytes: 1 << 20,
}
