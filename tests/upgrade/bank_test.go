package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

// collecting is the environment of a cluster whose old versions live for a short time. Its stores
// report often, because a follower records the kind of data with its next report.
var collecting = []string{
	"FLOTILLA_GC_LIFE_TIME=2s", "FLOTILLA_GC_RUN_INTERVAL=500ms", "FLOTILLA_GC_POLL_INTERVAL=200ms",
	"FLOTILLA_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL=1s",
}

const (
	accounts     = 30
	balance      = 1000 // of each account, at the start
	writers      = 3
	keptMessages = 20 // a writer keeps its last few messages, and deletes the others
)

func accountKey(n int) []byte               { return fmt.Appendf(nil, "account/%02d", n) }
func messageKey(writer int, n int64) []byte { return fmt.Appendf(nil, "queue/%d/%08d", writer, n) }
func message(n int64) string                { return strings.Repeat("m", 100<<(n%5)) }

// probeKey is the key whose versions show that garbage is collected.
var probeKey = []byte("probe")

// bank is a transactional cluster that collects garbage, and its load. Tellers
// move money between accounts, one of them in serializable transactions. Auditors check the sum on
// leaders and followers, and writers fill and empty queues. Meanwhile regions split and merge, and
// their leaders move.
type bank struct {
	*process.Cluster
	t         *testing.T
	scheduler *scheduler.Client
	dir       string
	kv        *client.Client
	orders    *cluster.Orders
	opened    time.Time // when the accounts were there
	shop      *shop     // nil until the cluster has a keyspace
	otherRows int       // live rows that no client of the load has written

	direct        []tikvpb.TikvClient // of the stores, once ranges are deleted
	deleting      sync.Mutex          // guards the range trash
	deleterPaused bool                // guarded by deleting

	load     context.Context // ends with stopLoad
	stopLoad func()
	clients  sync.WaitGroup
	steps    []*atomic.Int64        // that each client has made
	written  [writers]*atomic.Int64 // the steps of the writers: acknowledged messages
}

func startBank(t *testing.T, binary string, s shape) *bank {
	b := &bank{t: t}
	o := s.options(t, binary)
	o.Env = collecting
	b.Cluster, b.scheduler, b.dir = startWith(t, o)
	b.kv = b.dial(client.OnePhase)
	require.NoError(t, b.put(func(tx *client.Tx) (err error) {
		for n := range accounts {
			err = errors.Join(err, tx.Put(accountKey(n), []byte(strconv.Itoa(balance))))
		}
		return err
	}))
	b.opened = time.Now()

	load, cancel := context.WithCancel(context.Background())
	b.load, b.stopLoad = load, func() { cancel(); b.clients.Wait() }
	tellers := []*client.Client{b.dial(client.AsyncCommit), b.dial(client.TwoPhases)}
	t.Cleanup(b.stopLoad)
	for i, kv := range tellers {
		random := rand.New(rand.NewPCG(1, uint64(i)))
		b.repeat("teller", func(int64) error { return transfer(kv, client.TxOptions{SnapshotIsolation: i != 0}, random) })
	}
	for w := range writers {
		b.written[w] = b.repeat("writer", func(n int64) error { return b.enqueue(w, n) })
	}
	b.repeat("auditor", func(int64) error { return b.audit(client.ViewOptions{}) })
	b.repeat("auditor of replicas", b.auditReplicas)

	b.startOrders()
	b.serve()
	return b
}

// startOrders lets regions split and merge, and their leaders move.
func (b *bank) startOrders() {
	t := b.t
	layout := cluster.Layout{Fewest: 4, Most: 8}
	for n := range accounts {
		layout.Borders = append(layout.Borders, mvcc.EncodeKey(accountKey(n)), mvcc.EncodeKey(messageKey(n%writers, 0)))
	}
	var err error
	b.orders, err = layout.StartOrders(within(t, time.Minute), b.Cluster, 1)
	require.NoError(t, err)
	t.Cleanup(b.orders.End)
	require.NoError(t, b.orders.Wait(within(t, time.Minute), 2))
}

// repeat adds a client to the load, and returns its count of steps. Each step is told that count.
func (b *bank) repeat(name string, step func(done int64) error) *atomic.Int64 {
	done := new(atomic.Int64)
	b.steps = append(b.steps, done)
	b.clients.Go(func() {
		for b.load.Err() == nil && assert.NoError(b.t, step(done.Load()), name) {
			done.Add(1)
		}
	})
	return done
}

func (b *bank) dial(fastest client.Protocol) *client.Client {
	kv, err := client.Dial(within(b.t, time.Minute), b.Endpoints(), b.TLS, client.Options{Budget: time.Minute, Protocol: fastest})
	require.NoError(b.t, err)
	b.t.Cleanup(kv.Close)
	return kv
}

// persist repeats a transaction that has outlived its versions, for up to a minute. They live so
// briefly here that a restart is enough for that, and the record of a commit whose response was
// lost may be gone when the client asks again.
func persist(transaction func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		if err := transaction(ctx); ctx.Err() != nil || !errors.Is(err, client.ErrTooOld) && !client.IsOutcomeUnknown(err) {
			return err
		}
	}
}

// put commits writes that may be repeated.
func (b *bank) put(write func(*client.Tx) error) error {
	return persist(func(ctx context.Context) error { return b.kv.Update(ctx, write) })
}

// transfer moves money from one account to another. A serializable transfer also reads a third
// account, which its commit then locks.
func transfer(kv *client.Client, o client.TxOptions, random *rand.Rand) error {
	from := random.IntN(accounts)
	to, amount := (from+1+random.IntN(accounts-1))%accounts, 1+random.IntN(100)
	return persist(func(ctx context.Context) error {
		return kv.UpdateWith(ctx, o, func(tx *client.Tx) error {
			if !o.SnapshotIsolation {
				if _, _, err := tx.Get(ctx, accountKey((to+1)%accounts)); err != nil {
					return err
				}
			}
			for account, change := range map[int]int{from: -amount, to: amount} {
				value, _, err := tx.GetForUpdate(ctx, accountKey(account))
				if err != nil {
					return err
				}
				held, err := strconv.Atoi(string(value))
				if err != nil {
					return fmt.Errorf("account %d: %w", account, err)
				}
				if err := tx.Put(accountKey(account), []byte(strconv.Itoa(held+change))); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// enqueue writes message n of a writer, and deletes its oldest.
func (b *bank) enqueue(writer int, n int64) error {
	return b.put(func(tx *client.Tx) error {
		if err := tx.Put(messageKey(writer, n), []byte(message(n))); err != nil || n < keptMessages {
			return err
		}
		return tx.Delete(messageKey(writer, n-keptMessages))
	})
}

// read returns the pairs below a prefix that ends with a slash, as of one moment.
func (b *bank) read(o client.ViewOptions, prefix string) (pairs map[string]string, err error) {
	scan := client.Scan{From: []byte(prefix), To: []byte(strings.TrimSuffix(prefix, "/") + "0")}
	err = persist(func(ctx context.Context) error {
		pairs = map[string]string{}
		return b.kv.ViewWith(ctx, o, func(tx *client.Tx) error {
			for pair, err := range tx.Range(ctx, scan) {
				if err != nil {
					return err
				}
				pairs[string(pair.Key)] = string(pair.Value)
			}
			return nil
		})
	})
	return pairs, err
}

// audit returns an error unless the accounts hold all the money.
func (b *bank) audit(o client.ViewOptions) error {
	pairs, err := b.read(o, "account/")
	total := 0
	for _, value := range pairs {
		held, wrong := strconv.Atoi(value)
		total, err = total+held, errors.Join(err, wrong)
	}
	if err == nil && (len(pairs) != accounts || total != accounts*balance) {
		err = fmt.Errorf("%d accounts hold %d: %v", len(pairs), total, pairs)
	}
	return err
}

// serve waits until every client has made progress.
func (b *bank) serve() {
	b.t.Helper()
	var goals []int64
	for _, done := range b.steps {
		goals = append(goals, done.Load()+keptMessages)
	}
	for i, done := range b.steps {
		wait.NoError(b.t, fmt.Sprintf("client %d goes on", i), func() error {
			if left := goals[i] - done.Load(); left > 0 && !b.t.Failed() {
				return fmt.Errorf("it has %d of its %d steps left", left, keptMessages)
			}
			return nil
		})
	}
	require.False(b.t, b.t.Failed(), "a client has failed")
}

// roll restarts the roles with a binary, one at a time.
func (b *bank) roll(binary string, roles ...*process.Role) {
	b.t.Helper()
	for _, role := range roles {
		replace(b.t, b.Cluster, role, binary)
		b.serve()
	}
}

// sum adds up a series over the roles that show it.
func sum(roles []*process.Role, series string) (total float64) {
	for _, role := range roles {
		total += max(0, counter(role, series))
	}
	return total
}

// requireOneRound requires that the stores serve async commit and commits in one phase.
func (b *bank) requireOneRound(stores []*process.Role) {
	b.t.Helper()
	for _, protocol := range []string{"async", "one_phase"} {
		series := fmt.Sprintf("flotilla_txn_prewrites_total{protocol=%q}", protocol)
		before := sum(stores, series)
		wait.Until(b.t, series+" grows", func() bool { return sum(stores, series) > before })
	}
}

// requireCollection overwrites a key, and requires that the safe point passes the old version and
// that the stores delete it.
func (b *bank) requireCollection() {
	t := b.t
	t.Helper()
	ctx := within(t, 2*time.Minute)
	require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Put(probeKey, []byte("old")) }))
	old, err := b.kv.Now(ctx)
	require.NoError(t, err)
	require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Put(probeKey, []byte("new")) }))
	b.awaitRecords(probeKey, 1)
	point, err := b.scheduler.CollectPoint(ctx)
	require.NoError(t, err)
	require.Greater(t, point, uint64(old))
	require.ErrorIs(t, b.kv.ViewAt(ctx, old, func(tx *client.Tx) error {
		_, _, err := tx.Get(ctx, probeKey)
		return err
	}), client.ErrTooOld)
}

// awaitRecords waits until a key has no lock, and that many records.
func (b *bank) awaitRecords(key []byte, want int) {
	b.t.Helper()
	wait.Passes(b.t, func(t *assert.CollectT) {
		history, err := b.kv.History(b.t.Context(), key)
		require.NoError(t, err)
		require.Nil(t, history.Lock)
		require.Equal(t, want, len(history.Records), "records of %s", key)
	})
}

// check requires that the accounts hold all the money, and the queues exactly the kept messages.
// A lost write would have left an older message behind.
func (b *bank) check() (messages map[string]string) {
	b.t.Helper()
	require.NoError(b.t, b.audit(client.ViewOptions{}))
	want := map[string]string{}
	for w := range writers {
		for n := b.written[w].Load() - keptMessages; n < b.written[w].Load(); n++ {
			want[string(messageKey(w, n))] = message(n)
		}
	}
	messages, err := b.read(client.ViewOptions{}, "queue/")
	require.NoError(b.t, err)
	require.Equal(b.t, want, messages)
	if b.shop != nil {
		require.NoError(b.t, b.shop.check(b.shop.sold.Load()))
	}
	return messages
}

// finish ends the load, checks the data, and stops the cluster. Its disks must then hold equal
// replicas, with nothing but the newest version of each live key.
func (b *bank) finish() {
	t := b.t
	t.Helper()
	b.stopLoad()
	require.NoError(t, b.orders.Stop(within(t, time.Minute)))
	live := accounts + 1 + b.otherRows // with the probe
	for _, value := range b.check() {
		if live++; len(value) > mvcc.ValueInline { // the value has a row of its own
			live++
		}
	}
	if b.shop != nil {
		live += b.shop.settle(t)
	}
	b.requireCollection()
	for n := range accounts {
		b.awaitRecords(accountKey(n), 1)
	}
	for w := range writers {
		b.awaitRecords(messageKey(w, b.written[w].Load()-keptMessages-1), 0)
	}
	b.check()
	t.Logf("%d transfers of the first teller, %d messages of the first writer, orders ended as %v",
		b.steps[0].Load(), b.written[0].Load(), b.orders.Ended)
	requireSwept(t, b.Cluster, b.dir, live)
}

// compact compacts all stores together, because each may wait a minute for pebble's value files.
func (b *bank) compact() {
	t := b.t
	stores, err := b.scheduler.GetAllStores(within(t, time.Minute))
	require.NoError(t, err)
	var compactions sync.WaitGroup
	for _, store := range stores {
		compact := exec.CommandContext(within(t, 2*time.Minute), current(t), append([]string{"store", "compact", fmt.Sprint(store.Id)}, b.Flags()...)...)
		compactions.Go(func() {
			out, err := compact.CombinedOutput()
			assert.NoError(t, err, "%s", out)
		})
	}
	compactions.Wait()
}
