package figurespb

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBucketsAreAdjacentAndNarrow(t *testing.T) {
	for i := 1; i < Buckets; i++ {
		start := BucketStart(i)
		require.Equal(t, i, Bucket(start))
		require.Equal(t, i-1, Bucket(start-1))
		if i >= 4 {
			require.LessOrEqual(t, BucketStart(i+1), start+start/4)
		}
	}
	require.Zero(t, Bucket(-time.Second))
	require.Equal(t, Buckets-1, Bucket(math.MaxInt64))
}

// Stores and schedulers of different releases must agree on the bounds.
func TestBucketsNeverChange(t *testing.T) {
	require.Equal(t, 104, Buckets)
	require.Equal(t, 35, Bucket(time.Millisecond))
	require.Equal(t, 120*time.Second, BucketStart(Buckets-1).Truncate(time.Second))
}
