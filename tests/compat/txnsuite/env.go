package txnsuite

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
)

// settings of a run, all from the environment.
type settings struct {
	scheduler []string
	lasts     time.Duration // of the bank
	keys      int           // of the transaction with many keys
	megabytes int           // of the transaction with many bytes
	seed      uint64
	oneRound  bool // transactions ask for async commit and for one phase

	inKeyspace func() (*txnkv.Client, error) // connects with API V2; nil for V1
}

func (s settings) connect() (*txnkv.Client, error) {
	if s.inKeyspace != nil {
		return s.inKeyspace()
	}
	return txnkv.NewClient(s.scheduler)
}

func read(t *testing.T) settings {
	t.Helper()
	scheduler := os.Getenv("FLOTILLA_SCHEDULER")
	if scheduler == "" {
		t.Fatal("FLOTILLA_SCHEDULER is not set; `make compat` starts a cluster and sets it")
	}
	s := settings{scheduler: strings.Split(scheduler, ","), lasts: 10 * time.Second, keys: 100_000, megabytes: 100, seed: uint64(time.Now().UnixNano())}
	if v := os.Getenv("FLOTILLA_LASTS"); v != "" {
		s.lasts = must(time.ParseDuration(v))
	}
	s.oneRound = os.Getenv("FLOTILLA_ONE_ROUND") == "true"
	if testing.Short() {
		s.keys, s.megabytes = s.keys/10, s.megabytes/10
	}
	if v := os.Getenv("FLOTILLA_SEED"); v != "" {
		s.seed = must(strconv.ParseUint(v, 10, 64))
	}
	t.Logf("seed %d (FLOTILLA_SEED repeats it)", s.seed)
	return s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// suite is what the tests share.
type suite struct {
	settings
	*txnkv.Client
	link *Link
	rand *rand.Rand
}

// open connects a client. Each has its own connections, caches and Link.
func open(t *testing.T, s settings) *suite {
	t.Helper()
	client, err := s.connect()
	check(t, err)
	t.Cleanup(func() { _ = client.Close() }) // a test may have closed it
	link := &Link{Client: client.GetTiKVClient(), leaders: map[uint64]string{}}
	client.SetTiKVClient(link)
	return &suite{settings: s, Client: client, link: link, rand: rand.New(rand.NewPCG(s.seed, 0))}
}

// within returns a context with a limit: nothing may hang.
func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%+v", err)
	}
}

// waitFor polls until the condition holds. It fails after a minute.
func waitFor(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); {
		if time.Now().After(deadline) {
			t.Fatalf("not after a minute: %s", what)
		}
		time.Sleep(10 * time.Millisecond) //sleep: between two looks at the condition
	}
}

func (s *suite) begin(t *testing.T) *txnkv.KVTxn {
	t.Helper()
	txn, err := s.Begin()
	check(t, err)
	return txn
}

func commit(t *testing.T, txn *txnkv.KVTxn) {
	t.Helper()
	check(t, txn.Commit(within(t, 30*time.Second)))
}

// put commits keys and values, given in turn, in one transaction. An empty value deletes
// the key.
func (s *suite) put(t *testing.T, pairs ...string) {
	t.Helper()
	txn := s.begin(t)
	set(t, txn, pairs...)
	commit(t, txn)
}

func set(t *testing.T, txn *txnkv.KVTxn, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			check(t, txn.Delete([]byte(pairs[i])))
		} else {
			check(t, txn.Set([]byte(pairs[i]), []byte(pairs[i+1])))
		}
	}
}

// now returns a new timestamp.
func (s *suite) now(t *testing.T) uint64 {
	t.Helper()
	ts, err := s.CurrentTimestamp(oracle.GlobalTxnScope)
	check(t, err)
	return ts
}

// get returns the value of a key, or "" when it is absent.
func get(t *testing.T, from source, key string) string {
	t.Helper()
	value, err := getValue(within(t, 30*time.Second), from, []byte(key))
	if tikverr.IsErrNotFound(err) {
		return ""
	}
	check(t, err)
	return string(value)
}

// want expects the values of keys, given in turn, by Get and by BatchGet.
func want(t *testing.T, from source, pairs ...string) {
	t.Helper()
	var keys [][]byte
	for i := 0; i < len(pairs); i += 2 {
		keys = append(keys, []byte(pairs[i]))
		if got := get(t, from, pairs[i]); got != pairs[i+1] {
			t.Fatalf("get %q: %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
	all, err := getValues(within(t, 30*time.Second), from, keys)
	check(t, err)
	for i := 0; i < len(pairs); i += 2 {
		if got, found := all[pairs[i]]; string(got) != pairs[i+1] || found != (pairs[i+1] != "") {
			t.Fatalf("batch get %q: %q (found: %v), want %q", pairs[i], got, found, pairs[i+1])
		}
	}
}

// list reads an iterator, up to its end or to the first key without the prefix, as
// "key=value".
func list(t *testing.T, it tikv.Iterator, err error, prefix string) (rows []string) {
	t.Helper()
	check(t, err)
	defer it.Close()
	for it.Valid() && strings.HasPrefix(string(it.Key()), prefix) {
		rows = append(rows, fmt.Sprintf("%s=%s", it.Key(), it.Value()))
		check(t, it.Next())
	}
	return rows
}

// wantError expects an error with a text. Clients decide by these texts.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("error %v, want one with %q", err, text)
	}
}
