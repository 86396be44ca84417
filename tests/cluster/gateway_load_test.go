//go:build unix

package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/isolation"
)

// gatewayLoad is what the clients of the gateways share.
type gatewayLoad struct {
	t       *testing.T
	txn     bool // the cluster is transactional
	clients []gatewayClient

	registers                 *History
	registerKeys              sync.Map
	workers, appends, batches atomic.Int64

	lastCommit atomic.Uint64 // of the batch with a register that was acknowledged last
	sums       sync.Map      // that increments have returned

	mu    sync.Mutex
	lists isolation.History
	calls map[string]map[string]int // by protocol and call, and by code
}

// A gatewayWorker makes one call at a time.
type gatewayWorker struct {
	*gatewayLoad
	id      int
	kv      gatewayClient
	rand    *rand.Rand
	values  int
	seen    *pb.GetResponse // by its last call, if that was a get
	failing bool            // its last call has failed
}

func (l *gatewayLoad) worker(kv gatewayClient) *gatewayWorker {
	id := l.workers.Add(1)
	return &gatewayWorker{gatewayLoad: l, id: int(id), kv: kv, rand: rand.New(rand.NewPCG(*seed, uint64(id)))}
}

// start runs several workers on each client.
func (l *gatewayLoad) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	steps := []func(*gatewayWorker){(*gatewayWorker).useRegister, (*gatewayWorker).useRegister}
	if l.txn {
		steps[1] = (*gatewayWorker).useLists
	}
	for _, kv := range slices.Repeat(l.clients, 2) {
		for _, step := range steps {
			w := l.worker(kv)
			running.Go(func() {
				for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick { // keeps the history short
					step(w)
				}
			})
		}
	}
	return func() { cancel(); running.Wait() }
}

func (w *gatewayWorker) unique() string {
	w.values++
	return fmt.Sprintf("%d-%d", w.id, w.values)
}

// codesUnderFaults are all that a valid request may get.
var codesUnderFaults = []string{"ok", errcode.Unavailable, errcode.Timeout, errcode.Canceled, errcode.OutcomeUnknown, errcode.NoResponse}

func (w *gatewayWorker) count(name string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	name, code := w.kv.protocol+" "+name, codeOf(err)
	if w.calls[name] == nil {
		w.calls[name] = map[string]int{}
	}
	if w.calls[name][code]++; w.calls[name][code] == 1 && !slices.Contains(codesUnderFaults, code) {
		w.t.Errorf("%s: %v", name, err)
	}
	w.failing = err != nil
}

// awaitProgress waits until every kind of call has succeeded n more times over each protocol.
func (l *gatewayLoad) awaitProgress(n int) {
	l.t.Helper()
	names := []string{"get", "put", "delete", "conditional put", "conditional delete", "failed condition"}
	if l.txn {
		names = append(names, "batch", "batch of gets", "scan", "txn", "txn with a failed condition")
		names = append(names, "latest get", "blind batch", "locking batch")
	}
	wanted := map[string]int{}
	for _, kv := range l.clients {
		for _, name := range names {
			wanted[kv.protocol+" "+name] = l.successes(kv.protocol+" "+name) + n
		}
	}
	l.until(func() error {
		for name, want := range wanted {
			if got := l.successes(name); got < want {
				return fmt.Errorf("%s has succeeded %d times, not %d", name, got, want)
			}
		}
		return nil
	})
}

func (l *gatewayLoad) successes(name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.calls[name]["ok"]
}

func (l *gatewayLoad) until(succeeds func() error) {
	l.t.Helper()
	wait.NoError(l.t, "the load through the gateways", succeeds)
}

// logCalls may be called once the workers have stopped.
func (l *gatewayLoad) logCalls() {
	for _, name := range slices.Sorted(maps.Keys(l.calls)) {
		l.t.Logf("%s: %v", name, l.calls[name])
	}
}
