package backups

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	random "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	figures      = flag.Bool("figures", false, "measure incremental and continuous backups, and a standby")
	figureEngine = flag.String("engine", "pebble", "of the measured cluster")
	figureKeys   = flag.Int("keys", 500_000, "of the measured cluster")
	figurePairs  = flag.Int("pairs", 3, "incremental and full backups, in turn")
	followFor    = flag.Duration("duration", 50*time.Second, "of the load under backup follow")
)

// TestFigures measures whole commands, from their start. The cluster has three stores, 16 regions, and
// values of 128 bytes that do not compress.
func TestFigures(t *testing.T) {
	if !*figures {
		t.Skip("needs -figures")
	}
	s, chain := newMeasuredSite(t), t.TempDir()
	s.fillSmallKeys()
	s.incremental(chain, "--rate-limit=0")
	s.measureIncrementals(chain)
	s.measureDataAtRisk(chain)
}

func newMeasuredSite(t *testing.T) *site {
	binary, err := process.Binary()
	require.NoError(t, err)
	c, err := process.StartCluster(t.Context(), process.ClusterOptions{
		Binary: binary, Dir: t.TempDir(), Stores: 3, Engine: *figureEngine, Still: true, Env: []string{"FLOTILLA_SPLIT_QPS_THRESHOLD=0"},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() })
	s := &site{t: t, ctx: t.Context(), binary: binary, cluster: c, env: append(os.Environ(), "XDG_STATE_HOME="+t.TempDir(), "FLOTILLA_SCHEDULER="+c.Scheduler.Address)}
	s.connect(true, nil)
	return s
}

// fillSmallKeys writes the keys that the loads overwrite, in 16 regions.
func (s *site) fillSmallKeys() {
	var bounds [][]byte
	for i := 1; i < 16; i++ {
		bounds = append(bounds, key(i**figureKeys/16))
	}
	s.overwrite([]int{0})
	slices.SortFunc(bounds, slices.Compare)
	require.NoError(s.t, s.Split(s.ctx, bounds))
	s.overwrite(random.Perm(*figureKeys))
}

func randomRow(i int) bulk.Row {
	value := make([]byte, 128)
	rand.Read(value)
	return bulk.Row{Key: key(i), Value: value}
}

// overwrite writes keys in large transactions.
func (s *site) overwrite(keys []int) {
	slices.Sort(keys)
	s.commit(slices.Collect(slices.Chunk(keys, bulk.BatchRows)), 4)
}

// commit writes each batch of keys in a transaction.
func (s *site) commit(batches [][]int, parallel int) {
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, batch := range batches {
		group.Go(func() error {
			var rows []bulk.Row
			for _, i := range batch {
				rows = append(rows, randomRow(i))
			}
			return s.Write(s.ctx, rows)
		})
	}
	require.NoError(s.t, group.Wait())
}

// cost runs a backup once the cluster is at rest, and returns its seconds and the bytes of its new files.
func (s *site) cost(dir string, backup func()) (seconds, bytes float64) {
	size := func() (total float64) {
		for _, name := range filesIn(s.t, dir) {
			info, err := os.Stat(filepath.Join(dir, name))
			require.NoError(s.t, err)
			total += float64(info.Size())
		}
		return total
	}
	used := -time.Hour
	require.NoError(s.t, process.Poll(s.ctx, time.Second, func() (err error) {
		before := used
		if used, err = s.cluster.CPU(); err == nil && used-before > time.Second/10 {
			err = fmt.Errorf("the cluster takes %v of CPU a second", used-before)
		}
		return err
	}))
	before, began := size(), time.Now()
	backup()
	return time.Since(began).Seconds(), size() - before
}

func (s *site) measureIncrementals(chain string) {
	var sizes [2][]float64
	times, err := measure.Alternate(*figurePairs, func(side int) (float64, error) {
		var seconds, bytes float64
		if side == 0 {
			changed := random.Perm(*figureKeys)[:*figureKeys/100]
			s.commit(slices.Collect(slices.Chunk(changed, 1)), 64) // their times compress less than those of one transaction
			seconds, bytes = s.cost(chain, func() { require.Equal(s.t, len(changed), s.incremental(chain, "--rate-limit=0").Changes) })
		} else {
			full := s.t.TempDir()
			seconds, bytes = s.cost(full, func() { s.run("backup", "create", full, "--rate-limit=0") })
		}
		sizes[side] = append(sizes[side], bytes)
		return seconds, nil
	})
	require.NoError(s.t, err)

	s.t.Logf("incremental: %.2f s, %.0f bytes; full: %.2f s, %.0f bytes", times[0], sizes[0], times[1], sizes[1])
	s.logFigure("time with 1 % changed, against a full backup (goal 0.5)", measure.Ratio(times[0], times[1]))
	s.logFigure("bytes with 1 % changed, against a full backup (goal 0.02)", measure.Ratio(sizes[0], sizes[1]))
}

func (s *site) logFigure(name string, figure measure.Spread) {
	s.t.Logf("%s: %.3g [%.3g, %.3g]", name, figure.Median, figure.Low, figure.High)
}

// measureDataAtRisk runs backup follow with its defaults, while 64 writers commit as fast as they can.
// The most data is at risk just before a layer is durable: all since the end of the layer before it.
func (s *site) measureDataAtRisk(chain string) {
	follow := s.start("backup", "follow", chain, "-o=json")
	last := s.awaitLayer(follow, 0)
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	var writers errgroup.Group
	var commits atomic.Int64
	for range 64 {
		writers.Go(func() (err error) {
			for ; err == nil && ctx.Err() == nil; commits.Add(1) {
				err = s.Write(s.ctx, []bulk.Row{randomRow(random.IntN(*figureKeys))})
			}
			return err
		})
	}
	var risks []float64
	began := time.Now()
	for len(risks) == 0 || time.Since(began) < *followFor {
		next := s.awaitLayer(follow, 0)
		risks, last = append(risks, time.Since(last.Timestamp.Time()).Seconds()), next
	}
	stop()
	require.NoError(s.t, writers.Wait())
	s.logFigure(fmt.Sprintf("seconds of data at risk at %.0f commits a second (goal 15 for the highest)", float64(commits.Load())/time.Since(began).Seconds()), measure.SpreadOf(risks))
}
