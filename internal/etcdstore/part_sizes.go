package etcdstore

// PartSizes says from which length counts and lists work in parts.
type PartSizes struct {
	ShortCount  int // rows that are counted one by one, which costs less than a pass over the tail
	CountStep   int // rows that the stores count before they return a key, and the usual length of a stretch
	RecentBytes int // of the changes that connect the counts of stretches with earlier bases

	ListAfterBytes int // after which the rest of a list is divided
	ListBytes      int // of one part
}

// Parts applies to the Stores that are opened afterwards. It is a variable for tests with few keys.
var Parts = PartSizes{ShortCount: 64, CountStep: 4 << 10, RecentBytes: 1 << 20, ListAfterBytes: 256 << 10, ListBytes: 768 << 10}
