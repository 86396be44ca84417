package twophase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Options says which parts of a simulation are the student's.
type Options struct {
	Steps  txn.Steps // Flotilla's own steps fill the gaps
	Deaths bool      // clients die

	// Meet, if set, deals with the locks that readers meet, in place of Flotilla's client. It reports
	// whether the lock is gone.
	Meet func(send Send, key string, lock Lock, now uint64) (gone bool, err error)
}

const (
	clients = 4
	commits = 100             // of transactions that write, before the faults end
	longest = 2 * time.Minute // of virtual time for them; a correct solution needs about ten seconds
	rest    = 20 * time.Second

	// The scheduler's clock runs this much too fast, so the locks of Flotilla's client expire after 0.3 s.
	haste = 10
)

// simulation is one run. All of it happens on virtual time, in an order that the seed determines.
type simulation struct {
	Options
	world    *sim.World
	rand     *rand.Rand
	store    *store
	workload *workload.Workload
	timeline *timeline.Recorder

	processes []*process
	last      uint64            // timestamp
	names     map[uint64]string // of transactions, by start
	calm      bool              // the faults have ended
	working   int               // clients that run transactions
	committed int
	deaths    int
}

// Simulate runs random transactions of several clients against one store, over a network that loses,
// delays and repeats messages. Then the faults end, and a last transaction reads all keys.
//
// The rows must satisfy the invariants of store.audit after every request, and the history must have
// snapshot isolation. Transactions must keep committing, and no lock may remain.
func Simulate(t *judge.T, o Options) {
	s := &simulation{Options: o, world: sim.NewWorld(t.Seed(), t), rand: t.Rand(), timeline: t.Timeline(), names: map[uint64]string{}}
	var err error
	if s.store, err = newStore(o.Steps); err != nil {
		t.Fatalf("the suite cannot open its store: %v", err)
	}
	var keys [][]byte
	for _, key := range []byte(allKeys) {
		keys = append(keys, []byte{key})
	}
	s.workload = workload.New(workload.Options{Keys: keys, Now: s.world.Now, Kinds: []workload.Kind{workload.Bank, workload.Lists, workload.Mixed}})
	defer func() {
		for _, p := range s.processes {
			p.end()
		}
	}()
	for i := range clients {
		s.startClient(i + 1)
	}
	s.await(t, longest, "enough transactions have committed", func() bool { return s.committed >= commits })

	s.calm = true
	s.world.Sayf("the faults end")
	s.draw().Note("", "the faults end")
	s.await(t, rest, "all clients have finished", func() bool { return s.working == 0 })
	quiet := s.world.Now() + 2*latest
	s.await(t, rest, "the late messages have arrived", func() bool { return s.world.Now() > quiet })
	p, read := s.newProcess(clients+1), false
	p.tasks.Start(func() { read = s.workload.Finish(context.Background(), p.client) == nil })
	s.await(t, rest, "a last reader has read all keys", func() bool { return read })

	report := s.workload.Check()
	if err := report.Err(); err != nil {
		t.Fatalf("%v", err)
	}
	for _, key := range slices.Sorted(maps.Keys(s.store.locks)) {
		if l := s.store.locks[key]; l.Start != 0 {
			s.timeline.Blame(storeLane)
			t.Fatalf("%s still locks %q\nrule: no lock remains after a reader has read all keys", s.name(l.Start), key)
		}
	}
	t.Notef("%d transactions committed and %d failed in %.0f s", report.Committed, report.Failed, s.world.Now().Seconds())
	if o.Deaths {
		t.Notef("%d clients died", s.deaths)
	}
}

// await runs the world until done reports true.
func (s *simulation) await(t *judge.T, limit time.Duration, what string, done func() bool) {
	for end := s.world.Now() + limit; !done(); {
		if err := s.world.Run(s.world.Now() + 50*time.Millisecond); err != nil {
			t.Fatalf("%v", err)
		}
		if s.world.Now() > end {
			t.Fatalf("the suite waited for %v of virtual time until %s, in vain; %d writers have committed\n"+
				"rule: transactions make progress, and no lock blocks a key permanently", limit, what, s.committed)
		}
	}
}

// startClient starts a client that runs one transaction after another until the faults end.
func (s *simulation) startClient(machine int) {
	p := s.newProcess(machine)
	s.working++
	p.tasks.Start(func() {
		defer func() { s.working-- }()
		for !s.calm {
			err := s.workload.Step(context.Background(), p.client, p.number, s.rand)
			if errors.As(err, new(*client.Refused)) {
				s.timeline.Blame(p.lane())
				s.world.Fail("client %d: %v\nrule: a step returns only the errors that its interface names", p.number, err)
			}
			s.review(p)
		}
	})
}

// review tells the end of a client's transaction, and checks the history so far, so that the story
// ends soon after an anomaly.
func (s *simulation) review(p *process) {
	h := s.workload.History()
	for i, t := range slices.Backward(h) {
		if t.Client != p.number {
			continue
		}
		s.world.Sayf("client %d: %s is over: %s %s", p.number, isolation.Name(i), t.Outcome, t.Error)
		s.draw().Note(p.lane(), fmt.Sprintf("%s is over: %s %s", isolation.Name(i), t.Outcome, t.Error))
		if t.Commit == 0 {
			return
		}
		if s.committed++; s.committed%4 == 0 {
			if found := isolation.Exact(h); len(found) > 0 {
				s.world.Fail("%v\nrule: transactions have snapshot isolation", found[0])
			}
		}
		return
	}
}

// timestamp returns the scheduler's next timestamp.
func (s *simulation) timestamp() uint64 {
	s.last = max(s.last+1, txn.Timestamp(1+(haste*s.world.Now()).Milliseconds(), 0))
	return s.last
}

// name returns the name that the checker has for a transaction, or "".
func (s *simulation) name(start uint64) string {
	if s.names[start] == "" {
		for i, t := range s.workload.History() {
			if t.Start == start && !t.Past {
				s.names[start] = isolation.Name(i)
			}
		}
	}
	return s.names[start]
}

func (s *simulation) happens(percent int) bool { return !s.calm && s.rand.IntN(100) < percent }

func (s *simulation) upTo(d time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(d)))
}
