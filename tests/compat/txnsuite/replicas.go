package txnsuite

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
)

// readers read one key with each kind of request. A snapshot caches values, so each needs its own.
var readers = map[string]func(*testing.T, *txnkv.KVSnapshot, string) (string, error){
	"Get": func(t *testing.T, from *txnkv.KVSnapshot, key string) (string, error) {
		value, err := getValue(within(t, time.Minute), from, []byte(key))
		return string(value), err
	},
	"BatchGet": func(t *testing.T, from *txnkv.KVSnapshot, key string) (string, error) {
		values, err := getValues(within(t, time.Minute), from, [][]byte{[]byte(key)})
		return string(values[key]), err
	},
	"Scan": func(_ *testing.T, from *txnkv.KVSnapshot, key string) (string, error) {
		it, err := from.Iter([]byte(key), []byte(key+"\x00"))
		if err != nil || !it.Valid() {
			return "", err
		}
		defer it.Close()
		return string(it.Value()), nil
	},
}

// readOnFollower repeats a read until a follower has served it, as a stale read or not. Every
// response must have the value, whichever store it comes from.
func (s *suite) readOnFollower(t *testing.T, how string, snapshot func() *txnkv.KVSnapshot, key, value string, stale bool) {
	t.Helper()
	leader := func() string {
		_, err := readers["Scan"](t, s.GetSnapshot(s.now(t)), key+"/absent")
		check(t, err)
		return s.link.LastRead().Address
	}
	waitFor(t, "a follower serves "+how, func() bool {
		before := leader()
		got, err := readers[how](t, snapshot(), key)
		served := s.link.LastRead()
		if check(t, err); got != value {
			t.Fatalf("%s of %s from %+v: %q, want %q", how, key, served, got, value)
		}
		return served.Stale == stale && served.Address != before && leader() == before
	})
}

func (s *suite) onReplica(at uint64, which kv.ReplicaReadType) func() *txnkv.KVSnapshot {
	return func() *txnkv.KVSnapshot {
		snapshot := s.GetSnapshot(at)
		snapshot.SetReplicaRead(which)
		return snapshot
	}
}

func (s *suite) stale(at uint64) func() *txnkv.KVSnapshot {
	return func() *txnkv.KVSnapshot {
		snapshot := s.GetSnapshot(at)
		snapshot.SetIsStalenessReadOnly(true)
		return snapshot
	}
}

// followerReads expects of followers what the leader would answer.
func (s *suite) followerReads(t *testing.T) {
	const key, primary = "replica/b", "replica/a"
	s.split(t, key)
	for how := range readers {
		for _, which := range []kv.ReplicaReadType{kv.ReplicaReadFollower, kv.ReplicaReadMixed} {
			value := fmt.Sprint(how, which)
			s.put(t, key, value)
			s.readOnFollower(t, how, s.onReplica(s.now(t), which), key, value, false)
		}
		// The follower has only the lock of this committed transaction.
		s.abandon(t, 1, primary, how, key, how)
		s.readOnFollower(t, how, s.onReplica(s.now(t), kv.ReplicaReadFollower), key, how, false)
	}

	// The leader learns of the read, and calculates a commit time above it.
	s.put(t, key, "old")
	s.awaitOnePhase(t, key+"/beside")
	txn := s.begin(t)
	txn.SetEnable1PC(true)
	txn.SetCausalConsistency(true)
	s.now(t) // leaves a time between the start and the read
	at := s.now(t)
	got, err := readers["Get"](t, s.onReplica(at, kv.ReplicaReadFollower)(), key)
	if check(t, err); got != "old" {
		t.Errorf("before the commit: %q", got)
	}
	set(t, txn, key, "new")
	commit(t, txn)
	want(t, s.GetSnapshot(at), key, "old")
}

// staleReads reads at a time that is not closed yet, so that the client turns to the leader, and
// goes on until followers serve it. The client never marks a scan as stale.
func (s *suite) staleReads(t *testing.T) {
	const key = "stale/a"
	s.put(t, key, "old")
	at := s.now(t)
	s.put(t, key, "new")
	for _, how := range []string{"Get", "BatchGet"} {
		s.readOnFollower(t, how, s.stale(at), key, "old", true)
	}
	s.put(t, key, "newest")
	want(t, s.stale(s.now(t))(), key, "newest")
}

// safeTimes checks the times up to which the stores and the scheduler say that all replicas can be
// read. They must pass a commit from the start of the run, and never the present.
func (s *suite) safeTimes(t *testing.T, key, value string, written uint64) {
	passed := func(who string, safe func() uint64) (at uint64) {
		waitFor(t, who+" has a safe time after the commit", func() bool { at = safe(); return at >= written })
		if now := s.now(t); at > now {
			t.Fatalf("%s has the safe time %d at %d", who, at, now)
		}
		return at
	}
	passed("the client", func() uint64 {
		if at := s.GetMinSafeTS(oracle.GlobalTxnScope); at != math.MaxUint64 {
			return at
		}
		return 0 // v2.0.4 and v2.0.7 make that of stores that all say 0, as they do when first asked
	})
	passed("the scheduler", func() uint64 {
		var answer struct {
			Resolved uint64 `json:"min_resolved_ts"`
		}
		check(t, s.callScheduler(t, http.MethodGet, "min-resolved-ts", "", &answer))
		return answer.Resolved
	})
	for _, store := range s.stores(t) {
		waitFor(t, "a stale read at the store's safe time", func() bool { // its region may split meanwhile
			at := passed(store.Address, func() uint64 {
				request := tikvrpc.NewRequest(tikvrpc.CmdStoreSafeTS, &kvrpcpb.StoreSafeTSRequest{KeyRange: &kvrpcpb.KeyRange{}})
				return s.sendTo(t, store.Address, request).(*kvrpcpb.StoreSafeTSResponse).SafeTs
			})
			region := s.region(t, key)
			peer := region.Peers[slices.IndexFunc(region.Peers, onStore(store.Id))]
			request := tikvrpc.NewRequest(tikvrpc.CmdGet, &kvrpcpb.GetRequest{Key: []byte(key), Version: at}, kvrpcpb.Context{StaleRead: true})
			check(t, tikvrpc.SetContext(request, region, peer))
			answer := s.sendTo(t, store.Address, request).(*kvrpcpb.GetResponse)
			if answer.RegionError == nil && string(answer.Value) != value {
				t.Fatalf("%s at its safe time %d: %v, want %q", store.Address, at, answer, value)
			}
			return answer.RegionError == nil
		})
	}
}
