package txnsuite

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

// lockLife is how long the client lets the locks of a small transaction live.
const lockLife = 3 * time.Second

// goCommit commits in the background. The channel gives the outcome.
func goCommit(t *testing.T, txn *txnkv.KVTxn) <-chan error {
	outcome, ctx := make(chan error, 1), within(t, 60*time.Second)
	go func() { outcome <- txn.Commit(ctx) }()
	return outcome
}

// end rolls a transaction back, though its lock lives. TTL 0 means to the client that the
// lock has expired.
func (s *suite) end(t *testing.T, start uint64, primary string) {
	t.Helper()
	lock := &txnkv.Lock{Key: []byte(primary), Primary: []byte(primary), TxnID: start}
	wait, err := s.GetLockResolver().ResolveLocks(tikv.NewBackoffer(within(t, 30*time.Second), 20_000), 0, []*txnkv.Lock{lock})
	check(t, err)
	if wait != 0 {
		t.Fatalf("the lock of a transaction that was ended lives for %d ms", wait)
	}
}

// split makes a region begin at each of the keys.
func (s *suite) split(t *testing.T, keys ...string) {
	t.Helper()
	var cuts [][]byte
	for _, key := range keys {
		cuts = append(cuts, []byte(key))
	}
	_, err := s.SplitRegions(within(t, 60*time.Second), cuts, false, nil)
	check(t, err)
}

// longTransaction holds a transaction between its two phases for longer than its locks
// live without heartbeats. Readers see the old values without waiting, and the commit
// moves behind them.
func (s *suite) longTransaction(t *testing.T) {
	const life = 2 * time.Second
	defer config.UpdateGlobal(func(c *config.Config) { c.TiKVClient.TTLRefreshedTxnSize = 1 })()
	defer atomic.StoreUint64(&transaction.ManagedLockTTL, atomic.SwapUint64(&transaction.ManagedLockTTL, uint64(life.Milliseconds())))

	long := strings.Repeat("2", 20<<10) // small transactions live for 3 s at least
	s.put(t, "long/a", "1", "long/b", "1")
	s.split(t, "long/b")
	old, txn := s.now(t), s.beginTwoPhases(t)
	set(t, txn, "long/a", long, "long/b", "2")
	held := s.link.Hold(tikvrpc.CmdCommit, 0)
	outcome := goCommit(t, txn)
	check(t, held.Wait(within(t, 30*time.Second)))

	reader, rows := open(t, s.settings), []string{"long/a=1", "long/b=1"}
	at := reader.now(t)
	for _, ts := range []uint64{old, at} {
		want(t, reader.GetSnapshot(ts), "long/a", "1", "long/b", "1")
		it, err := reader.GetSnapshot(ts).Iter([]byte("long/"), []byte("long0"))
		if got := list(t, it, err, ""); !slices.Equal(got, rows) {
			t.Errorf("scan past the locks: %v", got)
		}
	}
	unlocked := reader.GetSnapshot(reader.now(t))
	unlocked.SetIsolationLevel(txnkv.RC)
	want(t, unlocked, "long/a", "1", "long/b", "1")
	for _, key := range []string{"long/a", "long/b"} {
		if got := get(t, reader.GetSnapshot(^uint64(0)), key); got != "1" {
			t.Errorf("newest %s: %.10q", key, got)
		}
	}
	other := reader.begin(t)
	set(t, other, "long/a", "3")
	loser := goCommit(t, other) // waits for the lock
	waitFor(t, "heartbeats for twice the life of the lock", func() bool { return s.link.Sent(tikvrpc.CmdTxnHeartBeat) > 4 })

	held.Release()
	check(t, <-outcome)
	wantError(t, <-loser, "write conflict")
	want(t, reader.begin(t), "long/a", long, "long/b", "2")
	want(t, reader.GetSnapshot(at), "long/a", "1", "long/b", "1")
}

// deadBeforeCommit has a client die between prewrite and commit.
func (s *suite) deadBeforeCommit(t *testing.T) {
	s.put(t, "dead/a", "1", "dead/b", "1")
	s.split(t, "dead/b")
	old := s.now(t)
	start := s.abandon(t, 0, "dead/a", "2", "dead/b", "2")
	want(t, s.GetSnapshot(old), "dead/a", "1", "dead/b", "1")

	s.put(t, "dead/b", "3") // waits until the lock has expired
	if lived := oracle.GetTimeFromTS(s.now(t)).Sub(oracle.GetTimeFromTS(start)); lived < lockLife {
		t.Errorf("a lock that lives for %v was gone after %v", lockLife, lived)
	}
	want(t, s.begin(t), "dead/a", "1", "dead/b", "3")
	want(t, s.GetSnapshot(old), "dead/a", "1", "dead/b", "1")
	s.put(t, "dead/a", "3")
}

// abandon has a client of its own write keys and die when it has sent as many requests
// to commit. It returns the start of the transaction.
func (s *suite) abandon(t *testing.T, commits int, pairs ...string) uint64 {
	t.Helper()
	dying := open(t, s.settings)
	txn := dying.beginTwoPhases(t)
	set(t, txn, pairs...)
	held := dying.link.Hold(tikvrpc.CmdCommit, commits)
	outcome := goCommit(t, txn)
	check(t, held.Wait(within(t, 30*time.Second)))
	dying.link.Cut()
	if err := <-outcome; (err == nil) != (commits > 0) {
		t.Fatalf("the client that dies after %d commits: %v", commits, err)
	}
	return txn.StartTS()
}

// deadAfterPrimary has a client die when it has committed its primary key only. The
// transaction is committed, and nobody waits for its locks.
func (s *suite) deadAfterPrimary(t *testing.T) {
	s.put(t, "half/a", "1", "half/b", "1", "half/c", "1")
	s.split(t, "half/b", "half/c")
	old := s.now(t)
	s.abandon(t, 1, "half/a", "2", "half/b", "2", "half/c", "")
	want(t, s.GetSnapshot(old), "half/a", "1", "half/b", "1", "half/c", "1")
	it, err := s.begin(t).Iter([]byte("half/"), []byte("half0"))
	if got := list(t, it, err, ""); !slices.Equal(got, []string{"half/a=2", "half/b=2"}) {
		t.Errorf("after the commit of the primary key: %v", got)
	}
	want(t, s.begin(t), "half/a", "2", "half/b", "2", "half/c", "")
	s.put(t, "half/b", "3", "half/c", "3")
	want(t, s.GetSnapshot(old), "half/a", "1", "half/b", "1", "half/c", "1")
}

// lockResolver asks for the fate of transactions, and decides it.
func (s *suite) lockResolver(t *testing.T) {
	start := s.abandon(t, 0, "fate/a", "1", "fate/b", "1")
	status, err := s.GetLockResolver().GetTxnStatus(start, s.now(t), []byte("fate/a"))
	check(t, err)
	if status.TTL() == 0 || status.IsCommitted() || status.IsRolledBack() {
		t.Errorf("a transaction whose locks live: %+v", status)
	}
	s.end(t, start, "fate/a")
	status, err = open(t, s.settings).GetLockResolver().GetTxnStatus(start, s.now(t), []byte("fate/a"))
	check(t, err)
	if !status.IsRolledBack() {
		t.Errorf("a transaction that was ended: %+v", status)
	}
	want(t, s.begin(t), "fate/a", "", "fate/b", "")

	txn := s.begin(t)
	set(t, txn, "fate/a", "2")
	commit(t, txn)
	status, err = s.GetLockResolver().GetTxnStatus(txn.StartTS(), s.now(t), []byte("fate/a"))
	check(t, err)
	if !status.IsCommitted() || status.CommitTS() <= txn.StartTS() {
		t.Errorf("a committed transaction: %+v", status)
	}
}

// garbage ends all locks up to a time, and asks for older versions to be deleted. The
// locks are ended first, and need no more than the store.
func (s *suite) garbage(t *testing.T) {
	s.put(t, "gc/a", "1")
	old := s.now(t)
	s.put(t, "gc/a", "2")
	s.abandon(t, 0, "gc/b", "2", "gc/c", "2")
	s.split(t, "gc/e")
	s.abandon(t, 1, "gc/d", "2", "gc/e", "2")
	safe := s.now(t)
	reached, err := s.GC(within(t, 60*time.Second), safe)
	if check(t, err); reached != safe && s.inKeyspace == nil { // with keyspaces, gc.life-time holds it back
		t.Errorf("the safe point is %d, want %d", reached, safe)
	}
	want(t, s.begin(t), "gc/a", "2", "gc/b", "", "gc/c", "", "gc/d", "2", "gc/e", "2")
	value, err := getValue(within(t, 30*time.Second), s.GetSnapshot(old), []byte("gc/a"))
	if tikverr.IsErrNotFound(err) || (err == nil && string(value) != "1") {
		t.Errorf("a read below the safe point: %q, %v; want the old value or a refusal", value, err)
	}
}

// manyLocks has clients die with thousands of locks in several regions, before the commit
// and after that of the primary key.
func (s *suite) manyLocks(t *testing.T) {
	const n = 3000
	s.split(t, "many/01000", "many/02000")
	var old, new []string
	for i := range n {
		key := fmt.Sprintf("many/%05d", i)
		old, new = append(old, key, "old"), append(new, key, "new")
	}
	wantAll := func(value string) {
		t.Helper()
		it, err := s.begin(t).Iter([]byte("many/"), []byte("many0"))
		rows := list(t, it, err, "")
		if len(rows) != n || slices.ContainsFunc(rows, func(row string) bool { return !strings.HasSuffix(row, "="+value) }) {
			t.Errorf("%d rows, want %d, all %s", len(rows), n, value)
		}
	}
	s.put(t, old...)
	start := s.abandon(t, 0, new...)
	wantAll("old")
	s.end(t, start, "many/00000")
	wantAll("old")
	s.abandon(t, 1, new...)
	wantAll("new")
	s.put(t, old...)
	wantAll("old")
}
