package cluster

import (
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// A store that is asked to stop has nothing to wait for when nobody asks anything,
// be there a client with open connections, other stores or a scheduler or not.
func TestIdleStoresStopInAMoment(t *testing.T) {
	t.Parallel()
	c, _ := quiet(t)
	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true})
	check(t, err)
	defer kv.Close()
	check(t, kv.Put(within(t, 10*time.Second), []byte("k"), []byte("v")))

	const limit = 15 * time.Second // a fraction of a second; a hand-over nobody takes lasts longer
	stop := func(r *process.Role, when string) {
		t.Helper()
		began := time.Now()
		check(t, r.Stop(limit))
		t.Logf("%s: stopped in %v", when, time.Since(began))
	}
	stop(c.Stores[0], "in a whole cluster")
	check(t, c.Scheduler.Kill())
	stop(c.Stores[1], "without a scheduler")
	stop(c.Stores[2], "alone")
}
