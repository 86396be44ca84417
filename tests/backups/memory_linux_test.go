package backups

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/tests/process"
)

var large = flag.Int("large", 0, "number of the largest values in TestMemoryWithTheLargestValues")

// Small values precede the large ones in each region, so that a scan asks for many rows when it
// reaches them.
func TestMemoryWithTheLargestValues(t *testing.T) {
	if *large == 0 {
		t.Skip("needs -large; make campaign NAME=backup sets it")
	}
	bothKinds(t, func(t *testing.T, transactional bool) {
		s, dir, random := newSite(t, transactional, "pebble"), t.TempDir(), rand.NewChaCha8([32]byte{})
		for i := range *large {
			first := i * 1000
			if i%10 == 0 {
				var small []bulk.Row
				for n := range 999 {
					small = append(small, bulk.Row{Key: key(first + n)})
				}
				require.NoError(t, s.Write(s.ctx, small))
				require.NoError(t, s.Split(s.ctx, [][]byte{key(first)}))
			}
			value := make([]byte, 6<<20)
			_, _ = random.Read(value)
			require.NoError(t, s.Write(s.ctx, []bulk.Row{{Key: key(first + 999), Value: value}}))
		}
		secret := dir + "/key"
		public := s.run("backup", "keygen", secret)
		for _, args := range [][]string{
			{"backup", "create", dir, "--rate-limit=0", "--recipient", public},
			{"backup", "verify", dir, "--identity", secret},
			{"restore", dir, "--to-prefix=copy/", "--identity", secret},
		} {
			peak := s.peakMemory(args...)
			t.Logf("%s %s: %d MiB", args[0], args[1], peak>>20)
			require.Less(t, peak, int64(256<<20))
		}
	})
}

func (s *site) peakMemory(args ...string) (peak int64) {
	cmd, ended := s.command(args...), make(chan error, 1)
	require.NoError(s.t, cmd.Start())
	go func() { ended <- cmd.Wait() }()
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-tick:
			now, _ := process.PeakMemory(cmd.Process.Pid) // it may just have ended
			peak = max(peak, now)
		case err := <-ended:
			require.NoError(s.t, err, "%s", cmd.Stderr)
			return peak
		}
	}
}
