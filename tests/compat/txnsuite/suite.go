package txnsuite

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/tikvrpc/interceptor"
	"github.com/tikv/client-go/v2/txnkv"
)

// A part is a subtest.
type part struct {
	name string
	run  func(*suite, *testing.T)
}

// Run makes every call of the client once. Its parts use key prefixes of their own and
// one client.
func Run(t *testing.T) { open(t, read(t)).run(t) }

func (s *suite) run(t *testing.T) {
	s.put(t, "first", "1")
	written := s.now(t)
	for _, part := range []part{
		{"OwnWritesAreSeen", (*suite).ownWrites},
		{"SnapshotsDoNotMove", (*suite).snapshots},
		{"ConflictsHaveTheTextsThatClientsParse", (*suite).conflicts},
		{"LockedKeysConflict", (*suite).lockKeys},
		{"ScansBothWays", (*suite).scans},
		{"Inserts", (*suite).inserts},
		{"Assertions", (*suite).assertions},
		{"Options", (*suite).options},
		{"FollowerReads", (*suite).followerReads},
		{"StaleReads", (*suite).staleReads},
		{"FasterCommits", (*suite).fasterCommits},
		{"AsyncCommitsAreRecovered", (*suite).asyncRecovery},
		{"LargeValues", (*suite).largeValues},
		{"ReadersPassALongTransaction", (*suite).longTransaction},
		{"Timestamps", (*suite).timestamps},
		{"SplitRegions", (*suite).splitRegions},
		{"DeadClientBeforeCommit", (*suite).deadBeforeCommit},
		{"DeadClientAfterPrimary", (*suite).deadAfterPrimary},
		{"ManyLocksOfADeadClient", (*suite).manyLocks},
		{"LockResolver", (*suite).lockResolver},
		{"SafeTimes", func(s *suite, t *testing.T) { s.safeTimes(t, "first", "1", written) }},
		{"GarbageCollection", (*suite).garbage},
		{"DeleteRange", (*suite).deleteRange},
		{"Pessimistic", (*suite).pessimistic},
		{"RawKeysAreRefusedAtOnce", (*suite).rawKeys},
		{"ManyKeysInOneTransaction", (*suite).manyKeys},
		{"ManyBytesInOneTransaction", (*suite).manyBytes},
	} {
		t.Run(part.name, func(t *testing.T) { part.run(s, t) })
	}
	if s.oneRound {
		t.Run("BothProtocolsWereUsed", s.usedOneRound)
	}
}

func (s *suite) ownWrites(t *testing.T) {
	s.put(t, "own/a", "1", "own/b", "1", "own/d", "1")
	txn := s.begin(t)
	if !txn.Valid() || !txn.IsReadOnly() || txn.IsPessimistic() || txn.GetClusterID() == 0 || txn.GetScope() != oracle.GlobalTxnScope {
		t.Fatalf("a new transaction: %v", txn)
	}
	set(t, txn, "own/a", "2", "own/b", "", "own/c", "2")
	if txn.Len() != 3 || txn.Size() != 3*len("own/a")+2 || txn.IsReadOnly() || txn.Mem() == 0 {
		t.Errorf("3 keys with 2 bytes of values: length %d, size %d, read-only %v, memory %d", txn.Len(), txn.Size(), txn.IsReadOnly(), txn.Mem())
	}
	want(t, txn, "own/a", "2", "own/b", "", "own/c", "2", "own/d", "1", "own/e", "")
	it, err := txn.Iter([]byte("own/"), []byte("own0"))
	if got := list(t, it, err, ""); !slices.Equal(got, []string{"own/a=2", "own/c=2", "own/d=1"}) {
		t.Errorf("forward: %v", got)
	}
	it, err = iterReverse(txn, []byte("own/d"))
	if got := list(t, it, err, "own/"); !slices.Equal(got, []string{"own/c=2", "own/a=2"}) {
		t.Errorf("backward: %v", got)
	}
	if err := txn.Set([]byte("own/a"), nil); err != tikverr.ErrCannotSetNilValue {
		t.Errorf("an empty value: %v", err)
	}
	want(t, s.GetSnapshot(math.MaxUint64), "own/a", "1", "own/b", "1", "own/c", "")
	check(t, txn.Rollback())
	if err := txn.Commit(within(t, time.Second)); err != tikverr.ErrInvalidTxn {
		t.Errorf("commit after rollback: %v", err)
	}
	want(t, s.begin(t), "own/a", "1", "own/b", "1", "own/c", "", "own/d", "1")

	txn = s.begin(t)
	set(t, txn, "own/a", "3", "own/b", "", "own/c", "3")
	commit(t, txn)
	if err := txn.Rollback(); err != tikverr.ErrInvalidTxn {
		t.Errorf("rollback after commit: %v", err)
	}
	want(t, s.begin(t), "own/a", "3", "own/b", "", "own/c", "3", "own/d", "1")
	commit(t, s.begin(t)) // without a write
}

// snapshots reads at times between commits, in any order, and again later.
func (s *suite) snapshots(t *testing.T) {
	times := []uint64{s.now(t)}
	for i := 1; i <= 5; i++ {
		s.put(t, "at/a", fmt.Sprint(i), "at/b", strings.Repeat("", i)+[]string{"x", ""}[i%2])
		times = append(times, s.now(t))
	}
	for range 3 {
		for _, i := range s.rand.Perm(len(times)) {
			value := ""
			if i > 0 {
				value = fmt.Sprint(i)
			}
			want(t, s.GetSnapshot(times[i]), "at/a", value, "at/b", map[bool]string{true: "x", false: ""}[i > 0 && i%2 == 0])
		}
	}
	old, err := s.Begin(tikv.WithStartTS(times[2]), tikv.WithTxnScope(oracle.GlobalTxnScope))
	check(t, err)
	want(t, old, "at/a", "2")
	if old.StartTS() != times[2] {
		t.Errorf("start %d, want %d", old.StartTS(), times[2])
	}
	moved := s.GetSnapshot(times[1])
	want(t, moved, "at/a", "1")
	moved.SetSnapshotTS(times[4])
	want(t, moved, "at/a", "4")
	newest := s.GetSnapshot(math.MaxUint64)
	want(t, newest, "at/a", "5")
}

func (s *suite) conflicts(t *testing.T) {
	s.put(t, "conflict/a", "0")
	for _, mine := range []string{"2", ""} { // a put and a delete
		txn := s.begin(t)
		want(t, txn, "conflict/a", "0")
		s.put(t, "conflict/a", "0")
		set(t, txn, "conflict/a", mine, "conflict/b", "2")
		err := txn.Commit(within(t, 30*time.Second))
		wantError(t, err, "write conflict")
		if !tikverr.IsErrWriteConflict(err) {
			t.Errorf("%T is no write conflict to the client", err)
		}
		want(t, s.begin(t), "conflict/a", "0", "conflict/b", "")
	}

	// Rolled back by another client between its two phases. The commit comes late.
	txn := s.beginTwoPhases(t)
	set(t, txn, "conflict/a", "3")
	held := s.link.Hold(tikvrpc.CmdCommit, 0)
	outcome := goCommit(t, txn)
	check(t, held.Wait(within(t, 30*time.Second)))
	other := open(t, s.settings)
	other.end(t, txn.StartTS(), "conflict/a")
	other.put(t, "conflict/a", "4")
	held.Release()
	wantError(t, <-outcome, "TxnLockNotFound")
	want(t, s.begin(t), "conflict/a", "4")
}

// lockKeys has an optimistic transaction lock what it only reads.
func (s *suite) lockKeys(t *testing.T) {
	s.put(t, "lock/a", "1", "lock/b", "1")
	txn := s.begin(t)
	check(t, txn.LockKeysWithWaitTime(within(t, 10*time.Second), kv.LockNoWait, []byte("lock/a"), []byte("lock/absent")))
	set(t, txn, "lock/b", "2")
	commit(t, txn)
	want(t, s.begin(t), "lock/a", "1", "lock/b", "2", "lock/absent", "")

	txn = s.begin(t)
	check(t, txn.LockKeys(within(t, 10*time.Second), kv.NewLockCtx(txn.StartTS(), kv.LockNoWait, time.Now()), []byte("lock/a")))
	s.put(t, "lock/a", "3")
	set(t, txn, "lock/b", "4")
	wantError(t, txn.Commit(within(t, 30*time.Second)), "write conflict")
	want(t, s.begin(t), "lock/a", "3", "lock/b", "2")

	// A key that was only locked since is a conflict, too.
	txn = s.begin(t)
	locking := s.begin(t)
	check(t, locking.LockKeysWithWaitTime(within(t, 10*time.Second), kv.LockNoWait, []byte("lock/a")))
	set(t, locking, "lock/c", "5")
	commit(t, locking)
	set(t, txn, "lock/a", "6")
	wantError(t, txn.Commit(within(t, 30*time.Second)), "write conflict")
}

func (s *suite) scans(t *testing.T) {
	const n = 1500
	txn := s.begin(t)
	var rows []string
	for i := range n {
		k, v := fmt.Sprintf("scan/%05d", i), fmt.Sprint(i)
		set(t, txn, k, v)
		rows = append(rows, k+"="+v)
	}
	commit(t, txn)
	at := s.now(t)
	txn = s.begin(t) // what is deleted later must be there at the old time
	for i := 0; i < n; i += 2 {
		set(t, txn, fmt.Sprintf("scan/%05d", i), "")
	}
	commit(t, txn)
	backward := slices.Clone(rows)
	slices.Reverse(backward)
	for _, size := range []int{2, 100, 256, 5000} {
		snapshot := s.GetSnapshot(at)
		snapshot.SetScanBatchSize(size)
		if size == 2 { // one request for two keys: a part is enough
			it, err := snapshot.Iter([]byte("scan/"), []byte("scan/00100"))
			if got := list(t, it, err, ""); !slices.Equal(got, rows[:100]) {
				t.Errorf("forward by 2: %v", got)
			}
			continue
		}
		it, err := snapshot.Iter([]byte("scan/"), []byte("scan0"))
		if got := list(t, it, err, ""); !slices.Equal(got, rows) {
			t.Errorf("forward by %d: %d rows, want %d", size, len(got), n)
		}
		it, err = iterReverse(snapshot, []byte("scan0"))
		if got := list(t, it, err, "scan/"); !slices.Equal(got, backward) {
			t.Errorf("backward by %d: %d rows, want %d", size, len(got), n)
		}
	}
	it, err := s.begin(t).Iter([]byte("scan/"), []byte("scan0"))
	if got := list(t, it, err, ""); len(got) != n/2 || got[0] != rows[1] {
		t.Errorf("after the deletion: %d rows", len(got))
	}

	keys := s.GetSnapshot(at)
	keys.SetKeyOnly(true)
	it, err = keys.Iter([]byte("scan/"), []byte("scan/00003"))
	if got := list(t, it, err, ""); !slices.Equal(got, []string{"scan/00000=", "scan/00001=", "scan/00002="}) {
		t.Errorf("keys only: %v", got)
	}
	sample := s.GetSnapshot(at)
	sample.SetSampleStep(10)
	it, err = sample.Iter([]byte("scan/"), []byte("scan/00030"))
	if got := list(t, it, err, ""); !slices.Equal(got, []string{rows[0], rows[10], rows[20]}) {
		t.Errorf("one key of ten: %v", got)
	}
	it, err = s.GetSnapshot(at).Iter([]byte("scan/x"), []byte("scan/y"))
	if got := list(t, it, err, ""); got != nil {
		t.Errorf("an empty range: %v", got)
	}
}

// inserts are writes of keys that must not exist yet.
func (s *suite) inserts(t *testing.T) {
	s.put(t, "insert/there", "1")
	insert := func(key string, flags ...kv.FlagsOp) *txnkv.KVTxn {
		txn := s.begin(t)
		check(t, txn.GetMemBuffer().SetWithFlags([]byte(key), []byte("2"), append(flags, kv.SetPresumeKeyNotExists)...))
		return txn
	}
	commit(t, insert("insert/new"))
	commit(t, insert("insert/flags", kv.SetNewlyInserted))
	txn := insert("insert/there")
	set(t, txn, "insert/beside", "2")
	if err := txn.Commit(within(t, 30*time.Second)); !tikverr.IsErrKeyExist(err) {
		t.Errorf("insert of a key that exists: %v", err)
	}
	want(t, s.begin(t), "insert/new", "2", "insert/flags", "2", "insert/there", "1", "insert/beside", "")

	// Inserted and deleted in one transaction: only the check is left.
	for key, fails := range map[string]bool{"insert/other": false, "insert/there": true} {
		txn := insert(key)
		set(t, txn, key, "", "insert/beside", "3")
		if err := txn.Commit(within(t, 30*time.Second)); tikverr.IsErrKeyExist(err) != fails || (err != nil) != fails {
			t.Errorf("insert and delete of %q: %v", key, err)
		}
	}
	want(t, s.begin(t), "insert/other", "", "insert/there", "1", "insert/beside", "3")
	s.put(t, "insert/there", "")
	commit(t, insert("insert/there")) // a deleted key does not exist
}

func (s *suite) assertions(t *testing.T) {
	s.put(t, "assert/there", "1")
	for _, c := range []struct {
		key   string
		flag  kv.FlagsOp
		level kvrpcpb.AssertionLevel
		fails bool
	}{
		{"assert/there", kv.SetAssertExist, kvrpcpb.AssertionLevel_Strict, false},
		{"assert/there", kv.SetAssertNotExist, kvrpcpb.AssertionLevel_Strict, true},
		{"assert/there", kv.SetAssertNotExist, kvrpcpb.AssertionLevel_Off, false},
		{"assert/there", kv.SetAssertUnknown, kvrpcpb.AssertionLevel_Strict, false},
		{"assert/absent", kv.SetAssertExist, kvrpcpb.AssertionLevel_Strict, true},
		{"assert/absent", kv.SetAssertNotExist, kvrpcpb.AssertionLevel_Strict, false},
	} {
		txn := s.begin(t)
		txn.SetAssertionLevel(c.level)
		check(t, txn.GetMemBuffer().SetWithFlags([]byte(c.key), []byte("2"), c.flag))
		err := txn.Commit(within(t, 30*time.Second))
		if c.fails {
			wantError(t, err, "assertion failed")
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// options sets all that a transaction and a snapshot can be told. None may be in the way.
func (s *suite) options(t *testing.T) {
	txn := s.begin(t)
	txn.SetVars(kv.NewVariables(new(uint32)))
	txn.EnableForceSyncLog()
	txn.SetPriority(txnkv.PriorityHigh)
	txn.SetResourceGroupTag([]byte("tag"))
	txn.SetScope(oracle.GlobalTxnScope)
	txn.SetDiskFullOpt(kvrpcpb.DiskFullOpt_AllowedOnAlmostFull)
	newer, since204 := any(txn).(interface{ SetTxnSource(uint64) })
	if since204 {
		newer.SetTxnSource(1)
	}
	txn.SetRequestSourceInternal(true)
	txn.SetRequestSourceType("test")
	txn.SetKVFilter(filter("option/unwanted"))
	requests := 0
	intercept(txn, func(next interceptor.RPCInterceptorFunc) interceptor.RPCInterceptorFunc {
		return func(target string, req *tikvrpc.Request) (*tikvrpc.Response, error) {
			requests++
			return next(target, req)
		}
	})
	var bound uint64
	txn.SetCommitTSUpperBoundCheck(func(ts uint64) bool { bound = ts; return true })
	set(t, txn, "option/a", "1", "option/unwanted", "1")
	commit(t, txn)
	if bound <= txn.StartTS() || requests < 2 {
		t.Errorf("commit at %d, start at %d, %d requests", bound, txn.StartTS(), requests)
	}

	if since204 { // older releases commit in spite of the check
		txn = s.begin(t)
		txn.SetCommitTSUpperBoundCheck(func(uint64) bool { return false })
		set(t, txn, "option/a", "2")
		wantError(t, txn.Commit(within(t, 30*time.Second)), "upper bound")
	}
	s.put(t, "option/b", "1") // its lock is cleaned up

	snapshot := s.GetSnapshot(s.now(t))
	snapshot.SetPriority(txnkv.PriorityLow)
	snapshot.SetIsolationLevel(txnkv.RC)
	snapshot.SetNotFillCache(true)
	snapshot.SetTaskID(7)
	snapshot.SetResourceGroupTag([]byte("tag"))
	snapshot.SetRuntimeStats(new(txnkv.SnapshotRuntimeStats))
	snapshot.SetVars(kv.NewVariables(new(uint32)))
	want(t, snapshot, "option/a", "1", "option/b", "1", "option/unwanted", "")
}

// filter leaves out one key.
type filter string

func (f filter) IsUnnecessaryKeyValue(key, _ []byte, _ kv.KeyFlags) (bool, error) {
	return string(key) == string(f), nil
}

// fasterCommits asks for one phase, or for a commit that ends in the background, and gets it.
func (s *suite) fasterCommits(t *testing.T) {
	s.awaitOnePhase(t, "fast/a")
	for i, c := range []struct{ onePhase, async, causal bool }{
		{true, false, false}, {false, true, false}, {true, true, false}, {true, true, true}, {false, false, true},
	} {
		var txn *txnkv.KVTxn
		var info *commitInfo
		value := fmt.Sprint(i)
		waitFor(t, "a commit that does not fall back", func() bool { // balancing may have moved the leader
			txn = s.begin(t)
			txn.SetEnable1PC(c.onePhase)
			txn.SetEnableAsyncCommit(c.async)
			txn.SetCausalConsistency(c.causal)
			info = commitInfoOf(t, txn)
			set(t, txn, "fast/a", value, "fast/b", value)
			commit(t, txn)
			return !info.AsyncFellBack && !info.OneFellBack
		})
		t.Logf("%+v: %+v", c, info)
		switch {
		case info.Commit <= txn.StartTS():
			t.Errorf("%+v: committed at %d, begun at %d", c, info.Commit, txn.StartTS())
		case (info.Mode == "1pc") != c.onePhase, (info.Mode == "async_commit") != (c.async && !c.onePhase):
			t.Errorf("%+v: committed as %+v", c, info)
		}
		want(t, open(t, s.settings).begin(t), "fast/a", value, "fast/b", value)
	}
}

func (s *suite) timestamps(t *testing.T) {
	last := uint64(0)
	for range 100 {
		a, err := s.GetTimestamp(within(t, 10*time.Second))
		check(t, err)
		b := s.now(t)
		if a <= last || b <= a {
			t.Fatalf("%d, %d, %d do not rise", last, a, b)
		}
		last = b
	}
	if off := time.Since(oracle.GetTimeFromTS(last)).Abs(); off > time.Minute {
		t.Errorf("the newest timestamp is %v off", off)
	}
}

func (s *suite) splitRegions(t *testing.T) {
	for i := range 10 {
		s.put(t, fmt.Sprintf("split/%d", i), fmt.Sprint(i))
	}
	ids, err := s.SplitRegions(within(t, 60*time.Second), [][]byte{[]byte("split/3"), []byte("split/5"), []byte("split/7")}, false, nil)
	check(t, err)
	if len(ids) != 3 {
		t.Errorf("3 keys made %d regions", len(ids))
	}
	ids, err = s.SplitRegions(within(t, 60*time.Second), [][]byte{[]byte("split/6")}, true, nil)
	check(t, err)
	for _, id := range ids {
		check(t, s.WaitScatterRegionFinish(within(t, 60*time.Second), id, 60_000))
		if busy, err := s.CheckRegionInScattering(id); busy || err != nil {
			t.Errorf("region %d is still moved: %v", id, err)
		}
	}
	bo := tikv.NewBackoffer(within(t, 10*time.Second), 10_000)
	cache := open(t, s.settings).GetRegionCache()
	for i, cut := range []string{"split/3", "split/5", "split/6", "split/7"} {
		at, err := cache.LocateKey(bo, []byte(cut))
		check(t, err)
		if string(at.StartKey) != cut {
			t.Errorf("cut %d: the region of %q begins at %q", i, cut, at.StartKey)
		}
	}
	txn := s.begin(t)
	var rows []string
	for i := range 10 {
		k, v := fmt.Sprintf("split/%d", i), fmt.Sprint(i+10)
		set(t, txn, k, v)
		rows = append(rows, k+"="+v)
	}
	commit(t, txn)
	it, err := s.begin(t).Iter([]byte("split/"), []byte("split0"))
	if got := list(t, it, err, ""); !slices.Equal(got, rows) {
		t.Errorf("forward over 5 regions: %v", got)
	}
	slices.Reverse(rows)
	it, err = iterReverse(s.begin(t), []byte("split0"))
	if got := list(t, it, err, "split/"); !slices.Equal(got, rows) {
		t.Errorf("backward over 5 regions: %v", got)
	}
}

func (s *suite) deleteRange(t *testing.T) {
	s.put(t, "range/a", "1", "range/b", "1", "range/c", "1")
	s.split(t, "range/b")
	regions, err := s.DeleteRange(within(t, 60*time.Second), []byte("range/a"), []byte("range/c"), 2)
	if check(t, err); regions != 2 {
		t.Errorf("deleted in %d regions", regions)
	}
	want(t, s.begin(t), "range/a", "", "range/b", "", "range/c", "1")
	check(t, s.UnsafeDestroyRange(within(t, 60*time.Second), []byte("range/"), []byte("range0")))
	want(t, s.begin(t), "range/a", "", "range/b", "", "range/c", "")
}

// soon is how long a refusal may take. The client's own budgets of pauses are 20 s.
const soon = 5 * time.Second

func (s *suite) rawKeys(t *testing.T) {
	client, err := rawkv.NewClientWithOpts(within(t, 20*time.Second), s.scheduler)
	check(t, err)
	defer func() { _ = client.Close() }()
	began := time.Now()
	err = client.Put(within(t, 30*time.Second), []byte("raw"), []byte("1"))
	wantError(t, err, "transactional")
	if took := time.Since(began); took > soon {
		t.Errorf("refused after %v", took)
	}
}

// OnRawKeys expects that a cluster of raw keys takes no transaction. The bounds of its
// regions may be raw keys, too, which the client cannot decode.
func OnRawKeys(t *testing.T) {
	s := open(t, read(t))
	txn := s.begin(t)
	set(t, txn, "a", "1")
	began := time.Now()
	err := txn.Commit(within(t, 60*time.Second))
	if took := time.Since(began); err == nil || took > soon ||
		!strings.Contains(err.Error(), "holds raw keys") && !strings.Contains(err.Error(), "decode region range") {
		t.Errorf("after %v: %v", took, err)
	}
}
