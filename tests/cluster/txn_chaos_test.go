//go:build unix

package cluster

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	histories    = flag.Int("histories", 0, "of TestTransactionsUnderChaos, each on a new cluster; 30 is the long form")
	firstMode    = flag.Uint("mode", 0, "of the first history, as an index of txnModes")
	transactions = flag.Int("transactions", 5000, "how many must commit in each history")
)

// A history is void with less than this. It must still pass the checks, and another runs in its place.
const (
	leastFaults    = 6
	leastBetween   = 300 // commits before and after each round of faults
	leastOperators = 5   // that the scheduler carried out
	leastRegions   = 8   // at the end
	leastDeletions = 2   // of ranges
	leastClaims    = 30  // of the faulty reader
)

// txnTotals adds up histories.
type txnTotals struct {
	histories, void, transactions, committed, unknown, settled, skews, faults int

	pessimistic, serializable, lockingReads, followerReads, staleReads, deadlocks int

	serializableScans, deletions, claims int

	operators map[string]map[string]int // by name and status
}

// TestTransactionsUnderChaos runs 24 workers over about sixteen regions, under the faults
// and orders of TestChaos. Every history also has a kill of a client, of the scheduler and of a
// store. It mixes all modes of package workload, must pass all of its checks, and must show write
// skew among the unprotected transactions. At the end no lock may be left, and the replicas must be
// equal. The histories take turns in txnModes, and run with TLS and permissions, beside txnNeighbours.
func TestTransactionsUnderChaos(t *testing.T) {
	if *histories == 0 {
		t.Skip("needs -histories; make campaign NAME=chaos and make campaign NAME=txn-chaos set it")
	}
	sum := &txnTotals{operators: map[string]map[string]int{}}
	for n := uint64(0); sum.histories < *histories && !t.Failed(); n++ {
		mode := txnModes[(int(*firstMode)+sum.histories)%len(txnModes)]
		t.Run(fmt.Sprintf("%d-%v", n+1, mode), func(t *testing.T) { runHistory(t, *seed+n, mode, sum) })
		if sum.void > 2+sum.histories/5 {
			t.Errorf("%d histories were void, and %d were not", sum.void, sum.histories)
		}
	}
	tellOrders(t, sum.operators, sum.histories >= 10)
	t.Logf("%d histories and %d void ones, %d faults: %d transactions, %d committed, %d unknown to the end, %d settled; %d write skews without protection",
		sum.histories, sum.void, sum.faults, sum.transactions, sum.committed, sum.unknown, sum.settled, sum.skews)
	t.Logf("%d pessimistic and %d serializable commits, %d locking reads, %d follower reads, %d stale reads; %d deadlocks",
		sum.pessimistic, sum.serializable, sum.lockingReads, sum.followerReads, sum.staleReads, sum.deadlocks)
	t.Logf("%d serializable scans, %d range deletions, %d false claims of a reader", sum.serializableScans, sum.deletions, sum.claims)
}

const historyKeys = 192

func historyKey(i int) []byte { return fmt.Appendf(nil, "txn/%03d", i) }

func runHistory(t *testing.T, seed uint64, mode txnMode, sum *txnTotals) {
	o := chaosCluster()
	o.Dir, o.Env = historyDir(t), mode.env()
	certificates := authority.Dir(t.TempDir())
	var err error
	o.Certificates, err = process.NewCertificates(certificates)
	check(t, err)
	s := newStage(t, o, seed)

	var keys, first [][]byte
	layout := Layout{Fewest: 12, Most: 20}
	for i := range historyKeys {
		keys = append(keys, historyKey(i))
		if layout.Borders = append(layout.Borders, mvcc.EncodeKey(keys[i])); i%12 == 6 {
			first = append(first, layout.Borders[i])
		}
	}
	check(t, s.Split(within(t, 30*time.Second), first...))
	if mode.keyspaces {
		s.addShortKeyspaces(t, historyKeyspaces...)
		for _, k := range historyKeyspaces {
			s.runUntilAccepted(t, "access", "grant", "reader", "read", "--keyspace", k.name)
		}
	}
	kv := dial(t, s.Cluster, client.Options{})
	clients := startTxnClients(t, s, mode, keys)
	neighbours := startTxnNeighbours(t, s, s.addReader(t, certificates))
	disturbed := false                                   // by operators and neighbours, often enough
	defer func() { judge(t, clients, disturbed, sum) }() // also after a failure, which an anomaly may explain
	orders, err := layout.StartOrders(within(t, 30*time.Second), s.Cluster, seed)
	check(t, err)
	t.Cleanup(orders.End)

	sum.faults += runFaults(t, clients, kv)
	orders.End()
	neighbours.stop()
	clients.stop()
	sum.deletions += neighbours.deletions
	sum.claims += neighbours.claims
	check(t, s.StopBalancing(within(t, 90*time.Second))) // moving replicas cannot be compared
	check(t, orders.Stop(within(t, 90*time.Second)))
	for name, ended := range orders.Ended {
		if sum.operators[name] == nil {
			sum.operators[name] = map[string]int{}
		}
		for status, n := range ended {
			sum.operators[name][status] += n
		}
	}
	s.requireLinks(t)
	mode.requireUsed(t, clients)
	requireAllModes(t, clients)
	readUntilUnlocked(t, clients, kv)
	if mode.collects {
		awaitCollection(t, clients, kv)
	}
	check(t, s.WaitCaughtUp(within(t, 30*time.Second)))
	check(t, s.Stop(20*time.Second))
	regions := map[uint64]bool{}
	for _, r := range withoutRemoved(s.compareReplicas(t)) {
		if regions[r.Region.Id] = true; r.Locks > 0 {
			t.Errorf("%s has %d locks in region %d", r.Store, r.Locks, r.Region.Id)
		}
	}
	carriedOut := 0
	for _, ended := range orders.Ended {
		carriedOut += ended["SUCCESS"]
	}
	t.Logf("%d operators, %d regions at the end; %d range deletions, %d false claims", carriedOut, len(regions), neighbours.deletions, neighbours.claims)
	disturbed = carriedOut >= leastOperators && len(regions) >= leastRegions &&
		neighbours.deletions >= leastDeletions && neighbours.claims >= leastClaims
}

// runFaults spreads rounds of faults over the history, three for every 5,000 commits, and
// returns the number of faults. It settles the unknown outcomes up to the end of the second
// round; later ones stay unknown.
func runFaults(t *testing.T, clients *txnClients, kv *client.Client) (faults int) {
	storm := &storm{stage: clients.stage, seen: map[string]int{}}
	given := []maker{storm.kill, clients.kill, storm.beheaded}
	storm.rand.Shuffle(len(given), func(i, j int) { given[i], given[j] = given[j], given[i] })
	rounds := max(len(given), *transactions*len(given)/5000)
	check(t, clients.waitForCommits(leastBetween))
	for round := 0; round < rounds || faults < leastFaults; round++ {
		before := clients.commits()
		names, err := storm.round(given[round%len(given)])
		t.Logf("%s: %d commits meanwhile, %d so far", strings.Join(names, ", "), clients.commits()-before, clients.commits())
		check(t, err)
		check(t, clients.waitForCommits(max(leastBetween, *transactions*min(round+1, rounds)/rounds-clients.commits())))
		check(t, storm.ready(t))
		if faults += len(names); round == 1 {
			check(t, clients.Settle(within(t, 3*time.Minute), kv)) // a slow machine leaves thousands
		}
	}
	return faults
}

// readUntilUnlocked makes the final read, and repeats it until the locks of dead transactions
// have expired and a read has removed them. A pessimistic lock blocks only a locking read.
func readUntilUnlocked(t *testing.T, clients *txnClients, kv *client.Client) {
	ctx := within(t, 15*time.Second)
	for locked := true; locked; {
		err := clients.Finish(ctx, kv)
		if errors.Is(err, client.ErrTooOld) && clients.mode.collects { // it has waited for a lock
			continue
		}
		check(t, err)
		now, err := kv.Now(ctx)
		check(t, err)
		locked = false
		for lock, err := range kv.Locks(ctx, nil, nil, now) {
			check(t, err)
			if locked = true; now.Time().Sub(lock.Start.Time()) > 30*time.Second {
				t.Fatalf("reads do not remove the lock on %s from %d", lock.Key, lock.Start)
			}
			if lock.Pessimistic || !bytes.HasPrefix(lock.Key, []byte("txn/")) { // the final read omits disposable keys
				tx, err := kv.BeginWith(ctx, client.TxOptions{Pessimistic: true})
				check(t, err)
				_, _, err = tx.GetForUpdate(ctx, lock.Key)
				if err = errors.Join(err, tx.Rollback(ctx)); !errors.Is(err, client.ErrTooOld) {
					check(t, err)
				}
			}
		}
		if locked {
			time.Sleep(200 * time.Millisecond) //sleep: polls the locks
		}
	}
}

// judge checks the history, and saves it if the directory stays.
func judge(t *testing.T, clients *txnClients, disturbed bool, sum *txnTotals) {
	history, report := clients.History(), clients.Check()
	settled := int(clients.unknown.Load()) - report.Unknown
	t.Logf("%d transactions: %v; %d settled", len(history), report, settled)
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	if disturbed && report.WriteSkews > 0 && clients.unknown.Load() > 0 {
		sum.histories++
	} else {
		sum.void++
		t.Logf("the history is void: it needs write skew, an unknown outcome, %d operators, %d regions, %d range deletions and %d false claims",
			leastOperators, leastRegions, leastDeletions, leastClaims)
	}
	sum.transactions += len(history)
	sum.committed += report.Committed
	sum.unknown += report.Unknown
	sum.settled += settled
	sum.skews += report.WriteSkews
	sum.pessimistic += report.Pessimistic
	sum.serializable += report.Serializable
	sum.serializableScans += report.SerializableScans
	sum.lockingReads += report.LockingReads
	sum.followerReads += report.FollowerReads
	sum.staleReads += report.StaleReads
	sum.deadlocks += int(clients.deadlocks.Load())
	if t.Failed() || *keepIn != "" {
		save(t, history, filepath.Join(clients.stage.dir, "history.jsonl"))
	}
}

func save(t *testing.T, history isolation.History, name string) {
	file, err := os.Create(name)
	check(t, err)
	check(t, errors.Join(history.Write(file), file.Close()))
	t.Logf("to check the history again: go test ./tests/isolation/workload -v -run Saved -history %s", name)
}

// historyDir returns a new directory for data, logs and the history. It stays after a failure,
// and with -keep.
func historyDir(t *testing.T) string {
	if *keepIn != "" {
		check(t, os.MkdirAll(*keepIn, 0o755))
	}
	dir, err := os.MkdirTemp(*keepIn, "flotilla-history-")
	check(t, err)
	dir, err = filepath.Abs(dir)
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() || *keepIn != "" {
			t.Logf("data and logs stay in %s", dir)
		} else {
			check(t, os.RemoveAll(dir))
		}
	})
	return dir
}
