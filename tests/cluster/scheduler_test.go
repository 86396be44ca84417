package cluster

import (
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

func TestKilledSchedulerStopsNobody(t *testing.T) {
	t.Parallel()
	s := newScene(t, process.ClusterOptions{Stores: 3})
	ids, err := scheduler.New(within(t, 10*time.Second), []string{s.Scheduler.Address}, scheduler.Options{})
	check(t, err)
	t.Cleanup(ids.Close)
	timestamp := func() [2]int64 {
		physical, logical, err := ids.GetTS(within(t, 15*time.Second))
		check(t, err)
		return [2]int64{physical, logical}
	}

	check(t, s.ledger.WaitFor(within(t, 30*time.Second), 500))
	before := timestamp()
	id, err := ids.AllocID(within(t, 10*time.Second), 1)
	check(t, err)
	check(t, s.Scheduler.Kill())
	check(t, s.ledger.WaitFor(within(t, 20*time.Second), 2000)) // the data path does not need it
	check(t, s.Scheduler.Restart())
	check(t, s.Scheduler.WaitReady(within(t, 20*time.Second)))

	after := timestamp()
	if after[0] < before[0] || after[0] == before[0] && after[1] <= before[1] {
		t.Errorf("timestamp %v after the kill, %v before", after, before)
	}
	if next, err := ids.AllocID(within(t, 10*time.Second), 1); err != nil || next <= id {
		t.Errorf("id %d after the kill, %d before (%v)", next, id, err)
	}

	// Somebody who comes now finds everything.
	late, err := client.Dial(within(t, 10*time.Second), []string{s.Scheduler.Address}, nil, client.Options{RawOnly: true})
	check(t, err)
	defer late.Close()
	check(t, late.Put(within(t, 10*time.Second), []byte("late"), []byte("comer")))
	s.verify(t)
}
