package backups

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	standbyParts  = flag.String("parts", "lag,catch-up,promotion", "the figures of a standby to measure")
	layerInterval = flag.Duration("interval", backup.DefaultInterval, "time between two layers of the source's backup job")
	loadShare     = flag.Float64("share", 0.5, "share of the source's highest rate that is offered while the standby follows")
	lagTime       = flag.Duration("load", 2*time.Minute, "duration of the load under which the lag is sampled")
	outageTime    = flag.Duration("outage", time.Minute, "time for which the follower is stopped before it catches up")
	promotedSizes = flag.String("sizes", "20MiB,2GiB", "bytes of values in each standby that is promoted")
)

// TestStandbyFigures prints its figures beside their goals, and fails only if it cannot measure. Each
// side has a scheduler and three stores, without TLS. The backups are in a directory.
func TestStandbyFigures(t *testing.T) {
	if !*figures {
		t.Skip("needs -figures")
	}
	parts := strings.Split(*standbyParts, ",")
	for _, part := range parts {
		require.Contains(t, []string{"lag", "catch-up", "promotion"}, part, "-parts has an unknown name")
	}
	require.True(t, *loadShare > 0 && *loadShare <= 1, "-share must be above 0 and at most 1")
	require.GreaterOrEqual(t, *lagTime, 3**layerInterval, "each third of -load must last at least one -interval")
	require.Greater(t, *outageTime, *layerInterval, "-outage must be longer than -interval")

	var sizes []quantity.Size
	if slices.Contains(parts, "promotion") {
		sizes = parseSizes(t, *promotedSizes)
		requireDiskFor(t, slices.Max(sizes))
	}

	lag, catchUp := slices.Contains(parts, "lag"), slices.Contains(parts, "catch-up")
	if lag || catchUp {
		t.Run("following", func(t *testing.T) {
			f := startFollowing(t)
			if lag {
				f.measureLag()
			}
			if catchUp {
				f.measureCatchUp()
			}
		})
	}
	for _, size := range sizes {
		t.Run(fmt.Sprint("promotion-", size), func(t *testing.T) { measurePromotion(t, size) })
	}
}

func parseSizes(t *testing.T, list string) (sizes []quantity.Size) {
	for text := range strings.SplitSeq(list, ",") {
		var size quantity.Size
		require.NoError(t, size.UnmarshalText([]byte(text)), "-sizes")
		require.GreaterOrEqual(t, size, quantity.Size(1<<20), "-sizes must be at least 1MiB")
		sizes = append(sizes, size)
	}
	return sizes
}

// loadAsStandby starts a follower, and returns its process and the time that the first load took.
// The load has ended when the follower prints its first line.
func (s *site) loadAsStandby(chain string) (*process.Process, time.Duration) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Hour)
	defer cancel()
	ctx, stopWatching := s.cluster.Watch(ctx)
	defer stopWatching()

	began := time.Now()
	follower := s.start("standby", "follow", chain, "-o=json")
	_, err := follower.Line(ctx)
	require.NoError(s.t, err)
	return follower, time.Since(began)
}

// lagSample is what a standby's scheduler reported at one time.
type lagSample struct {
	at      time.Time
	reached time.Time // the moment of the source whose keys the standby had
	seconds float64
}

func (s *site) sampleLag() lagSample {
	role, _, err := s.cluster.Admin().Standby(s.ctx)
	require.NoError(s.t, err)
	return lagSample{at: time.Now(), reached: role.Reached.Time, seconds: role.LagSeconds}
}
