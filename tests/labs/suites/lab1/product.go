package lab1

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

const (
	accounts  = 5
	tellers   = 4
	transfers = 15 // of each teller
)

// product moves money between accounts, with the product's client, gRPC server and transactions
// on top of the store's Snapshot and Write.
func product(t *judge.T, newStore New) {
	e, locks := &strict{Engine: memdb.New(memdb.Options{})}, memlock.NewTable(1000)
	r := &run{t: t, engine: e}
	ctx, cancel := context.WithTimeout(t.Context(), t.Patience(10*time.Second))
	defer cancel()
	w := &storeBackend{cancel: cancel, part: newPart(newStore, engine.Follow(e, engine.Lock, locks), 1, "", "")}
	r.closeView(r.snapshot(w.part), nil, "A snapshot of a new engine", "It is empty.")

	c, want := serve(t, w, locks), make([]int, accounts)
	errs := make([]error, tellers)
	var all sync.WaitGroup
	for teller := range tellers {
		var moves [transfers][3]int
		for i := range moves {
			from, to, amount := t.Rand().IntN(accounts), t.Rand().IntN(accounts), 1+t.Rand().IntN(99)
			moves[i] = [3]int{from, to, amount}
			want[from] -= amount
			want[to] += amount
			t.Logf("teller %d is to move %d from account %d to account %d", teller, amount, from, to)
		}
		all.Go(func() {
			for _, m := range moves {
				if errs[teller] == nil {
					errs[teller] = c.Update(ctx, func(tx *client.Tx) error { return errors.Join(add(ctx, tx, m[0], -m[2]), add(ctx, tx, m[1], m[2])) })
				}
			}
		})
	}
	all.Wait()

	got := make([]int, accounts)
	err := errors.Join(append(errs, c.View(ctx, func(tx *client.Tx) (err error) {
		for i := 0; i < accounts && err == nil; i++ {
			got[i], err = balance(ctx, tx, i)
		}
		return err
	}))...)
	const rule = "Transactions need concurrent calls of Snapshot and Write to work, in all families, on a region without bounds."
	switch failure := w.failure.Load(); {
	case failure != nil:
		t.Fatalf("The product's server made a valid call, and %v.\n%s", *failure, rule)
	case err != nil && ctx.Err() != nil:
		t.Slowf("the transfers did not finish in time: %v", err)
	case err != nil:
		t.Fatalf("A transaction failed: %v.\n%s", err, rule)
	case fmt.Sprint(got) != fmt.Sprint(want):
		t.Fatalf("After %d transfers the accounts hold %v, and should hold %v.\n%s", tellers*transfers, got, want, rule)
	}
	t.Notef("%d transactions in %d batches", tellers*transfers, e.batches.Load())
}

func balance(ctx context.Context, tx *client.Tx, account int) (int, error) {
	value, found, err := tx.Get(ctx, fmt.Append(nil, "account/", account))
	if err != nil || !found {
		return 0, err
	}
	return strconv.Atoi(string(value))
}

func add(ctx context.Context, tx *client.Tx, account, amount int) error {
	old, err := balance(ctx, tx, account)
	if err != nil {
		return err
	}
	return tx.Put(fmt.Append(nil, "account/", account), fmt.Append(nil, old+amount))
}

// serve starts the product's server on a backend, and returns a client of it.
func serve(t *judge.T, w *storeBackend, locks *memlock.Table) *client.Client {
	s := server.New(server.Options{StoreID: 1, Backend: w, Txn: txn.New(w, txn.Options{Locks: locks})})
	t.Cleanup(s.Close)
	options, err := s.GRPCOptions(nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatalf("the suite cannot configure its server: %v", err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Slowf("the suite cannot listen: %v", err)
	}
	g := grpc.NewServer(options...)
	s.Register(g)
	go func() { _ = g.Serve(listener) }() // Stop ends it
	t.Cleanup(g.Stop)
	c := client.New(&oneRegion{region: w.region, address: listener.Addr().String()}, client.Options{Protocol: client.TwoPhases, Budget: time.Hour})
	t.Cleanup(c.Close)
	return c
}

// storeBackend completes a Store to a backend.Backend. Without elections the term is always 1, and
// without garbage collection a write is only its batch.
type storeBackend struct {
	part
	failure atomic.Pointer[error] // the store's first
	cancel  context.CancelFunc    // ends the transactions
}

func (w *storeBackend) note(method string, err *error) {
	if *err != nil {
		failure := fmt.Errorf("%s failed: %w", method, *err)
		w.failure.CompareAndSwap(nil, &failure)
		w.cancel()
	}
}

func (w *storeBackend) Snapshot(_ context.Context, ref region.Ref, o backend.Read) (_ backend.Snapshot, err error) {
	defer w.note("Snapshot", &err)
	defer catch(&err)
	if o.Fresh != nil {
		o.Fresh()
	}
	view, err := w.Store.Snapshot(ref)
	if err != nil {
		return nil, err
	}
	return regionView{view, w.region}, nil
}

func (w *storeBackend) Write(_ context.Context, ref region.Ref, change *backend.Write) (err error) {
	defer w.note("Write", &err)
	defer catch(&err)
	return w.Store.Write(ref, &change.Batch)
}

func (w *storeBackend) Submit(ref region.Ref, change *backend.Write, done func(error)) {
	done(w.Write(context.Background(), ref, change))
}

func (w *storeBackend) OnLead(func(region, term uint64)) {}

type regionView struct {
	engine.Snapshot
	region *metapb.Region
}

func (v regionView) Region() *metapb.Region { return v.region }
func (v regionView) Term() uint64           { return 1 }
func (v regionView) Floor() uint64          { return 0 }

// oneRegion stands in for the scheduler. Its timestamps are a counter, so no lock ever expires.
type oneRegion struct {
	region  *metapb.Region
	address string
	now     atomic.Uint64
}

func (o *oneRegion) Region(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	return o.region, o.region.Peers[0], nil
}

func (o *oneRegion) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return o.Region(ctx, key)
}

func (o *oneRegion) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	return &metapb.Store{Id: id, Address: o.address}, nil
}

func (o *oneRegion) Timestamp(context.Context) (uint64, error) { return o.now.Add(1), nil }
