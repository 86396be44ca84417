package txnsuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// retriable reports whether a transaction that failed can be tried again. These are the
// texts that JuiceFS looks for.
func retriable(err error) bool {
	return strings.Contains(err.Error(), "write conflict") || strings.Contains(err.Error(), "TxnLockNotFound")
}

// Pairs commits transactions whose two keys lie in two regions, and kills the leader of
// one of them between prewrite and commit. Other clients read all the while: both keys
// show the same transaction, and none older than the last that was acknowledged.
func Pairs(t *testing.T) {
	const rounds = 6
	o, s := findOperator(t), open(t, read(t))
	keys := []string{"pair/a", "pair/b"}
	s.put(t, keys[0], "0", keys[1], "0")
	s.split(t, keys[1])
	readers := startPairReaders(t, s.settings, keys)
	killed, unknown := 0, 0
	for round := 1; round <= rounds; round++ {
		txn := s.beginTwoPhases(t)
		set(t, txn, keys[0], strconv.Itoa(round), keys[1], strconv.Itoa(round))
		held := s.link.Hold(tikvrpc.CmdCommit, 0)
		outcome := goCommit(t, txn)
		check(t, held.Wait(within(t, 30*time.Second)))
		at, err := s.locate(within(t, 30*time.Second), []byte(keys[round%2]))
		check(t, err)
		victim := s.link.Leader(at.Region.GetID())
		check(t, o.kill(victim))
		killed++
		held.Release()
		err = <-outcome
		found := s.pair(t, keys)
		switch {
		case err == nil && found != round, err != nil && found != round && found != round-1:
			t.Fatalf("round %d: commit: %v; found %d", round, err, found)
		case errors.Is(err, tikverr.ErrResultUndetermined):
			unknown++
		case err != nil && (found == round || !retriable(err)):
			t.Fatalf("round %d: commit: %v; found %d", round, err, found)
		}
		for found != round {
			txn := s.begin(t)
			set(t, txn, keys[0], strconv.Itoa(round), keys[1], strconv.Itoa(round))
			if err := txn.Commit(within(t, 60*time.Second)); err != nil && !retriable(err) {
				t.Fatal(err)
			}
			found = s.pair(t, keys)
		}
		readers.acknowledged.Store(int64(round))
		check(t, o.start(victim))
	}
	reads := readers.stop(t)
	if t.Logf("%d leaders killed between prewrite and commit, %d outcomes unknown; %d reads", killed, unknown, reads); reads < 10*rounds {
		t.Error("too few reads for a test")
	}
}

// pair reads both keys in one transaction. They must be equal.
func (s *suite) pair(t *testing.T, keys []string) int {
	t.Helper()
	txn := s.begin(t)
	a, b := get(t, txn, keys[0]), get(t, txn, keys[1])
	if a != b {
		t.Fatalf("half a transaction: %q and %q", a, b)
	}
	return must(strconv.Atoi(a))
}

// pairReaders read both keys until they are stopped.
type pairReaders struct {
	acknowledged atomic.Int64
	reads        atomic.Int64
	ended        atomic.Bool
	running      sync.WaitGroup
	errs         chan error
}

func startPairReaders(t *testing.T, settings settings, keys []string) *pairReaders {
	r := &pairReaders{errs: make(chan error, 3)}
	for id := range cap(r.errs) {
		s := open(t, settings)
		r.running.Go(func() {
			for !r.ended.Load() {
				if err := r.read(s, keys, id); err != nil {
					r.errs <- fmt.Errorf("reader %d: %w", id, err)
					return
				}
			}
		})
	}
	return r
}

// read reads the keys in one of three ways.
func (r *pairReaders) read(s *suite, keys []string, way int) error {
	least := r.acknowledged.Load()
	txn, err := s.Begin()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	rows, err := readRows(ctx, txn, way, "pair/", keys)
	if err != nil {
		return err
	}
	value, err := strconv.ParseInt(rows[keys[0]], 10, 64)
	if err != nil || rows[keys[0]] != rows[keys[1]] || value < least {
		return fmt.Errorf("read %v; %d was acknowledged", rows, least)
	}
	r.reads.Add(1)
	return nil
}

func (r *pairReaders) stop(t *testing.T) int64 {
	t.Helper()
	r.ended.Store(true)
	r.running.Wait()
	close(r.errs)
	for err := range r.errs {
		t.Error(err)
	}
	return r.reads.Load()
}

// readRows reads the keys by a scan forward, a scan backward or a batch of gets. The
// scans cover all keys that begin with prefix.
func readRows(ctx context.Context, from source, way int, prefix string, keys []string) (map[string]string, error) {
	rows := map[string]string{}
	if way%3 == 0 {
		var asked [][]byte
		for _, i := range rand.Perm(len(keys)) {
			asked = append(asked, []byte(keys[i]))
		}
		values, err := getValues(ctx, from, asked)
		for key, value := range values {
			rows[key] = string(value)
		}
		return rows, err
	}
	it, err := from.Iter([]byte(prefix), after(prefix))
	if way%3 == 1 {
		it, err = iterReverse(from, after(prefix))
	}
	if err != nil {
		return nil, err
	}
	defer it.Close()
	for it.Valid() && strings.HasPrefix(string(it.Key()), prefix) {
		rows[string(it.Key())] = string(it.Value())
		if err := it.Next(); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// after returns the first key after all that begin with prefix, whose last byte is '/'.
func after(prefix string) []byte {
	return append([]byte(prefix[:len(prefix)-1]), '/'+1)
}
