package txnsuite

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
)

// Begin begins a transaction that asks for async commit and one phase, if the settings say so.
func (s *suite) Begin(options ...tikv.TxnOption) (*txnkv.KVTxn, error) {
	txn, err := s.Client.Begin(options...)
	if err == nil {
		txn.SetEnable1PC(s.oneRound)
		txn.SetEnableAsyncCommit(s.oneRound)
	}
	return txn, err
}

// beginTwoPhases is for tests that stop a client between its phases.
func (s *suite) beginTwoPhases(t *testing.T) *txnkv.KVTxn {
	t.Helper()
	txn, err := s.Client.Begin()
	check(t, err)
	return txn
}

// commitInfo is how the client says that it has committed.
type commitInfo struct {
	Mode          string `json:"txn_commit_mode"`
	Commit        uint64 `json:"commit_ts"`
	AsyncFellBack bool   `json:"async_commit_fallback"`
	OneFellBack   bool   `json:"one_pc_fallback"`
}

// commitInfoOf returns what the transaction's commit will fill in.
func commitInfoOf(t *testing.T, txn *txnkv.KVTxn) *commitInfo {
	info := new(commitInfo)
	txn.SetCommitCallback(func(text string, _ error) { check(t, json.Unmarshal([]byte(text), info)) })
	return info
}

// awaitOnePhase returns when the region of a key commits in one phase. A store falls back if the
// scheduler is slow to answer after the cluster's first transaction, an election or a split.
func (s *suite) awaitOnePhase(t *testing.T, key string) {
	t.Helper()
	before := s.link.Prewrites().OnePhase
	waitFor(t, "a commit in one phase", func() bool {
		txn := s.begin(t)
		txn.SetEnable1PC(true)
		set(t, txn, key, "")
		commit(t, txn)
		return s.link.Prewrites().OnePhase > before
	})
}

// usedOneRound checks that the stores have granted both protocols, more often than the parts
// that ask for them in either mode account for.
func (s *suite) usedOneRound(t *testing.T) {
	p := s.link.Prewrites()
	if t.Logf("prewrites: %+v", p); p.OnePhase < 20 || p.Async < 20 {
		t.Error("too few transactions have committed in one round")
	}
}

// asyncRecovery has the client meet the expired locks of async commits, written by hand.
func (s *suite) asyncRecovery(t *testing.T) {
	keys := []string{"async/a", "async/b", "async/c"}
	s.split(t, keys[1:]...)
	for _, key := range keys {
		s.awaitOnePhase(t, key)
	}
	for _, c := range []struct {
		name               string
		missing, fallsBack string
	}{
		{name: "AllLocked"}, {name: "PrimaryMissing", missing: keys[0]}, {name: "SecondaryMissing", missing: keys[2]},
		{name: "PrimaryFellBack", fallsBack: keys[0]}, {name: "SecondaryFellBack", fallsBack: keys[2]},
	} {
		t.Run(c.name, func(t *testing.T) {
			var commit uint64
			waitFor(t, "locks that do not fall back", func() bool { // balancing may have moved a leader
				s.put(t, keys[0], "old", keys[1], "old", keys[2], "old")
				want(t, s.begin(t), keys[0], "old", keys[1], "old", keys[2], "old")
				start := s.now(t)
				for _, key := range keys {
					if key == c.missing {
						continue
					}
					least := s.lockAsync(t, start, key, keys, key == c.fallsBack)
					if least == 0 && key != c.fallsBack {
						return false
					}
					commit = max(commit, least)
				}
				return true
			})
			value := "old"
			if c.missing == "" && c.fallsBack == "" {
				value = "new"
			}
			reader := open(t, s.settings)
			want(t, reader.begin(t), keys[1], value, keys[0], value, keys[2], value)
			want(t, reader.GetSnapshot(commit), keys[0], value, keys[1], value, keys[2], value)
			want(t, reader.GetSnapshot(commit-1), keys[0], "old", keys[1], "old", keys[2], "old")
		})
	}
}

// lockAsync locks one of a transaction's keys for a millisecond, to set it to "new". It returns the
// lock's minimum commit timestamp, which is later than that of all earlier locks, or 0 if the store fell back.
func (s *suite) lockAsync(t *testing.T, start uint64, key string, keys []string, fallBack bool) uint64 {
	t.Helper()
	prewrite := &kvrpcpb.PrewriteRequest{
		Mutations:   []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("new")}},
		PrimaryLock: []byte(keys[0]), StartVersion: start, LockTtl: 1, TxnSize: 1, UseAsyncCommit: true, MinCommitTs: s.now(t),
	}
	if fallBack {
		prewrite.MaxCommitTs = start
	}
	for _, other := range keys[1:] {
		if key == keys[0] {
			prewrite.Secondaries = append(prewrite.Secondaries, []byte(other))
		}
	}
	var answer *kvrpcpb.PrewriteResponse
	// The client ends the locks of its last async commit in the background, and reads pass them.
	waitFor(t, "a prewrite without a region error or an earlier lock", func() bool {
		ctx := within(t, 30*time.Second)
		at, err := s.locate(ctx, []byte(key))
		check(t, err)
		response, err := s.SendReq(tikv.NewBackoffer(ctx, 20_000), tikvrpc.NewRequest(tikvrpc.CmdPrewrite, prewrite), at.Region, 10*time.Second)
		check(t, err)
		answer = response.Resp.(*kvrpcpb.PrewriteResponse)
		return answer.RegionError == nil && (len(answer.Errors) == 0 || answer.Errors[0].Locked == nil)
	})
	if len(answer.Errors) > 0 || fallBack && answer.MinCommitTs != 0 {
		t.Fatalf("prewrite of %s: %v", key, answer)
	}
	return answer.MinCommitTs
}
