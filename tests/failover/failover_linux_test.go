package failover

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	faults  = flag.Int("faults", 4, "how often the leader fails")
	gapGoal = flag.Duration("gap", 0, "the most that the 99th percentile of the gaps may be; 0 asserts nothing")
)

// timestampsPerFault makes 10,000,000 in 200 faults.
const timestampsPerFault = 50_000

type fault struct {
	name       string
	begin, end func(*process.Member) error
}

func (s *scene) faults() []fault {
	heal := func(*process.Member) error { s.HealMembers(); return nil }
	return []fault{
		{"killed", (*process.Member).Kill, func(m *process.Member) error { return m.Restart() }},
		{"paused", (*process.Member).Pause, (*process.Member).Resume},
		{"cut off from all", func(m *process.Member) error { s.CutFromAll(m); return nil }, heal},
		{"cut off from members", func(m *process.Member) error { s.CutFromMembers(m); return nil }, heal},
	}
}

// outcome is what one fault cost.
type outcome struct {
	gap   time.Duration // includes what the member's return costs
	known time.Duration // from the election until the new leader knew all regions and stores
}

// suffer lets the leader fail until another member has taken over and all callers work with that one.
func (s *scene) suffer(f fault) (o outcome) {
	s.t.Helper()
	victim, began := s.leader(nil), time.Now()
	require.NoError(s.t, f.begin(victim))
	successor := s.leader(victim)
	elected := time.Now()
	s.awaitKnowledge(victim, began)
	o.known = time.Since(elected)
	s.awaitProgress()
	require.NoError(s.t, f.end(victim))
	s.awaitAgreement()
	s.awaitProgress()
	o.gap = s.takeGap()
	s.t.Logf("%s %s: %s leads after %.2fs and knows all %.2fs later; gap %.2fs; %.2fs in all", victim.Name, f.name, successor.Name,
		elected.Sub(began).Seconds(), o.known.Seconds(), o.gap.Seconds(), time.Since(began).Seconds())
	return o
}

func TestLeaderFails(t *testing.T) {
	s := newScene(t)
	kinds, outcomes := s.faults(), map[string][]outcome{}
	s.awaitAgreement()
	s.takeGap()
	for i := range *faults {
		f := kinds[i%len(kinds)]
		o := s.suffer(f)
		outcomes[f.name], outcomes["all"] = append(outcomes[f.name], o), append(outcomes["all"], o)
		s.until("enough timestamps", func(context.Context) error {
			if n, _ := s.order.Count(); n < uint64(i+1)*timestampsPerFault {
				return fmt.Errorf("%d so far", n)
			}
			return nil
		})
	}
	s.finish()

	gap, known := func(o outcome) time.Duration { return o.gap }, func(o outcome) time.Duration { return o.known }
	table := fmt.Sprintf("%-22s %6s %8s %8s %8s %16s\n", "leader", "faults", "gap p50", "p99", "max", "all known, max")
	for _, f := range append(kinds, fault{name: "all"}) {
		if of := outcomes[f.name]; len(of) > 0 {
			table += fmt.Sprintf("%-22s %6d %8v %8v %8v %16v\n", f.name, len(of),
				percentile(of, 50, gap), percentile(of, 99, gap), percentile(of, 100, gap), percentile(of, 100, known))
		}
	}
	t.Log("\n" + table)
	if *gapGoal > 0 {
		require.LessOrEqual(t, percentile(outcomes["all"], 99, gap), *gapGoal, "the 99th percentile of the gaps")
	}
}

func percentile(outcomes []outcome, p int, of func(outcome) time.Duration) time.Duration {
	return measure.Percentile(measure.Column(outcomes, of), p).Round(time.Millisecond)
}

func TestMemberLosesItsDisk(t *testing.T) {
	s := newScene(t)
	lost := s.Members[0]
	require.NoError(t, lost.LoseDisk())

	// A store starts although the first member of its configuration is down.
	store := s.Stores[0]
	require.NoError(t, store.Kill())
	restarted := time.Now()
	require.NoError(t, store.Restart())
	s.until("the restarted store is heard", func(ctx context.Context) error {
		return s.hasHeard(ctx, s.direct[s.leader(lost)], restarted, store)
	})

	s.flotilla("member", "remove", lost.Name)
	require.NoError(t, lost.Restart("--join", "http://"+strings.Join(s.Endpoints()[1:], ",http://")))
	s.until("the new member is ready", lost.WaitReady)
	s.awaitAgreement()
	s.awaitProgress()

	// Without the old leader, a majority needs the new member. (If that leads already, it counts too.)
	s.suffer(s.faults()[0])
	s.finish()
}
