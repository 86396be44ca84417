package figurespb

import (
	"math/bits"
	"time"
)

// The buckets of Response.Requests are part of the protocol. The first four are 1,024 ns wide.
// After them, every four buckets double the duration, so a bucket ends at most a quarter above its
// beginning. The last bucket begins at 120 s and has no end.
const (
	Buckets = 104

	unitBits = 10
)

// Bucket returns the bucket of a duration.
func Bucket(d time.Duration) int {
	units := uint64(max(d, 0)) >> unitBits
	shift := max(bits.Len64(units)-3, 0)
	return min(4*shift+int(units>>shift), Buckets-1)
}

// BucketStart returns the shortest duration in a bucket.
func BucketStart(bucket int) time.Duration {
	shift := max(bucket/4-1, 0)
	return time.Duration(bucket-4*shift) << shift << unitBits
}
