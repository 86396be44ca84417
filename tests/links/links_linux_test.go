package links

import (
	"cmp"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	recoveryLimit = 15 * time.Second // for the service to return, and for status to name the cause
	restPeriod    = 10 * time.Second // at the end of a cut, in which no leader may change
	shortestHold  = recoveryLimit + stallLimit + restPeriod

	// suspicionLimit is how long status may report a store as down that only fails its probes. The
	// leader requests a heartbeat after one second, and the rest is for a busy machine. The limit
	// must stay well below the ten seconds between regular heartbeats.
	suspicionLimit = 3 * time.Second
)

var (
	seedFlag = flag.Uint64("seed", 0, "chooses the sample and the processes that are cut; 0 is a random seed")
	sample   = flag.Int("sample", 0, "number of cuts to run; 0 is all")
	hold     = flag.Duration("hold", shortestHold, "how long each cut lasts")
)

func TestCuts(t *testing.T) {
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make campaign NAME=links` runs this", process.BinaryVariable)
	}
	require.GreaterOrEqual(t, *hold, shortestHold, "-hold is too short for the checks")
	require.GreaterOrEqual(t, *sample, 0, "-sample is negative")
	seed := cmp.Or(*seedFlag, uint64(rand.Uint32()))
	t.Logf("-seed %d", seed)

	results := make([]result, len(cuts)*len(methods))
	t.Cleanup(func() { t.Log(table(results)) })

	for i, rank := range rand.New(rand.NewPCG(seed, 0)).Perm(len(results)) {
		if *sample > 0 && rank >= *sample {
			continue
		}
		cut, how := cuts[i/len(methods)], methods[i%len(methods)]
		name := cut.name + "/" + how.name

		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer func() { results[i].name, results[i].failed = name, t.Failed() }()
			random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(name)))))
			runCut(t, cut, how, random, &results[i])
		})
	}
}

func runCut(t *testing.T, cut cut, how method, random *rand.Rand, r *result) {
	c := startCluster(t)
	l := startLoad(c)
	c.await("the idle regions hibernate", c.hibernates)
	l.awaitService()
	c.await("the new cluster is healthy", c.healthy)
	c.chooseParties(random)

	during := period{from: time.Now()}
	during.to = during.from.Add(*hold)
	t.Logf("from %s, %s", during.from.Format("15:04:05.000"), strings.Join(c.causes(cut), ", and "))
	for _, link := range c.links(cut) {
		how.apply(link)
	}
	l.wakeRegions(during)
	seen := c.observe(during)

	for _, link := range c.links(cut) {
		link.Heal()
	}
	healed := time.Now()

	r.service, r.unready = l.checkGateways(during, seen)
	r.backup = l.checkBackup(during)
	r.rest = c.checkLeaders(during, seen)
	r.named = c.checkStatus(during, seen, cut)
	c.logChanges(during, seen.statuses)

	c.await("the healed cluster is healthy", c.healthy)
	r.healthy = seconds(time.Since(healed))
	l.awaitService()
	l.checkData(during)
	require.NoError(t, c.Exited())
}

// A result is a row of the table.
type result struct {
	name   string
	failed bool

	service, backup, rest, named, unready, healthy string
}

func table(results []result) string {
	var text strings.Builder
	fmt.Fprintf(&text, "seconds after the cut, or for \"healthy\" after its end; 0.0 means no stall of %v, or no new leader:\n", stallLimit)

	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "cut\tgateways serve\tbackup\tleaders rest\tnamed\tnot ready\thealthy\tresult")
	for _, r := range results {
		verdict := "ok"
		if r.failed {
			verdict = "FAILED"
		}
		if r.name != "" {
			fmt.Fprintln(w, strings.Join([]string{r.name, r.service, r.backup, r.rest, r.named, r.unready, r.healthy, verdict}, "\t"))
		}
	}
	_ = w.Flush() // a Builder does not fail
	return text.String()
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }
