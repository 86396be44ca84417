package trial

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// RawSplits are keys at which a split separates the keys of the raw clients.
var RawSplits = [3]string{"ledger/01", "ledger/00/500", "ledger/01/500"}

// rawClients implements Clients.
type rawClients struct {
	t       *judge.T
	trial   *Trial
	ledger  *cluster.Ledger
	history *cluster.History
	stop    func() // waits for their last operations

	undecided error // why the history has no verdict; the ledger may still give one
}

// StartRawClients starts two writers with keys of their own, and three clients that share keys.
func (c *Trial) StartRawClients() Clients {
	r := &rawClients{t: c.t, trial: c, ledger: cluster.NewLedger(), history: cluster.NewHistory()}
	r.start()
	return r
}

func (c *rawClients) start() {
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	for id := range 2 {
		random := rand.New(rand.NewPCG(c.t.Seed(), uint64(1+id)))
		clients.Go(func() { c.ledger.Writer(ctx, paced{c.trial.KV, time.Tick(pause)}, id, 1000, random) })
	}
	shared := func() []string { // new ones now and then, so that writes of unknown outcome do not pile up
		n := c.history.Len() / 100
		return []string{fmt.Sprint("a/put/", n), fmt.Sprint("a/swap/", n), fmt.Sprint("z/put/", n), fmt.Sprint("z/swap/", n)}
	}
	for id := range 3 {
		random := rand.New(rand.NewPCG(c.t.Seed(), uint64(10+id)))
		clients.Go(func() { c.history.Client(ctx, c.trial.KV, id, random, shared, pause) })
	}
	c.stop = func() { cancel(); clients.Wait() }
}

// pause is the time between two operations of a client.
const pause = 20 * time.Millisecond

// paced is a client that waits before each Put.
type paced struct {
	cluster.KV
	tick <-chan time.Time
}

func (p paced) Put(ctx context.Context, key, value []byte) error {
	<-p.tick
	return p.KV.Put(ctx, key, value)
}

func (c *rawClients) Progress(ctx context.Context) error { return c.ledger.WaitFor(ctx, 30) }

// Stop stops the clients, and judges their operations on the shared keys.
func (c *rawClients) Stop() {
	c.stop()
	if err := c.history.Check(c.t.Patience(time.Minute)); errors.Is(err, cluster.ErrUndecided) {
		c.undecided = err
	} else if err != nil {
		c.t.Fatalf("all clients must see one order of operations: %v", err)
	}
}

// Check compares the writers' keys with what the writers were told.
func (c *rawClients) Check() {
	rows := scanned{values: map[string][]byte{}}
	c.trial.Await("a scan of all keys", func(ctx context.Context) error {
		pairs, err := c.trial.KV.Scan(ctx, client.Scan{})
		for _, p := range pairs {
			rows.values[string(p.Key)] = p.Value
		}
		return err
	})
	if err := c.ledger.Check(c.t.Context(), rows); err != nil {
		c.t.Fatalf("an acknowledged write must survive every fault: %v", err)
	}
	if c.undecided != nil {
		c.t.Slowf("%v", c.undecided)
	}
	c.t.Notef("%d writes, %d operations on shared keys", c.ledger.Acknowledged(), c.history.Len())
}

// scanned answers reads from a scan, because each read of the cluster costs a sync.
type scanned struct {
	cluster.KV
	values map[string][]byte
}

func (s scanned) Get(_ context.Context, key []byte) ([]byte, bool, error) {
	value, found := s.values[string(key)]
	return value, found, nil
}
