package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// A lock keeps a second process from a data directory, but not from a copy of it: two
// processes would vote and acknowledge as one store. So a store asks, before it serves and
// registers, at the addresses that its directory and the scheduler have for it.

// RunsAlready means that another process runs as this store.
type RunsAlready struct {
	Dir   string
	Store uint64
	Addr  string // of that process
}

func (e *RunsAlready) Error() string {
	return fmt.Sprintf("data directory %s: store %d runs already, at %s; one of the two directories is a copy", e.Dir, e.Store, e.Addr)
}

// Code returns "already_in_use".
func (e *RunsAlready) Code() string { return errcode.AlreadyInUse }

// Advice returns what the operator can try.
func (e *RunsAlready) Advice() string {
	return "stop that process, or start a new store with an empty --data-dir"
}

const (
	answerTimeout = time.Second // of an address

	// The previous process may still be draining.
	duplicateTries = 10
	duplicatePause = time.Second
)

// incarnation grows with each start of the store.
func (n *Node) incarnation() uint64 { return uint64(n.started.UnixNano()) }

// checkDuplicate returns RunsAlready or AddressTaken if another process answers where this store
// is or was. Before the store serves, it waits for that process to end. A registered store
// does not ask: it goes on when a copy appears.
func (n *Node) checkDuplicate(ctx context.Context, self *metapb.Store, stores []*metapb.Store) error {
	if n.registered.Load() {
		return nil
	}
	err := n.findDuplicate(ctx, self, stores)
	if err == nil || n.serving.Load() {
		return err
	}
	n.log.Warn("another process has this store's id or address, waiting for it to exit", "at_most", duplicateTries*duplicatePause, "err", err)
	for try := 0; err != nil && try < duplicateTries; try++ {
		if env.Real().Sleep(ctx, duplicatePause) != nil {
			return err
		}
		if next := n.findDuplicate(ctx, self, stores); ctx.Err() == nil {
			err = next
		}
	}
	return err
}

// findDuplicate looks for another process once. An address that does not answer in time counts as free.
func (n *Node) findDuplicate(ctx context.Context, self *metapb.Store, stores []*metapb.Store) error {
	own, shared := []string{n.addresses.Of(self.Id)}, false
	for _, s := range stores {
		if s.Id == self.Id {
			own = append(own, s.Address)
		} else if s.Address == self.Address {
			shared = true
		}
	}
	slices.Sort(own)
	for _, addr := range slices.Compact(own) {
		if addr == "" {
			continue
		}
		if store, here := n.identify(ctx, addr); store == self.Id && !here {
			return &RunsAlready{Dir: n.dir.Path(), Store: store, Addr: addr}
		}
	}
	if !shared {
		return ctx.Err()
	}
	// Stores may exchange their addresses. Until the other one has registered its new
	// address, only an answer shows whether it is still there.
	if store, _ := n.identify(ctx, self.Address); store != 0 && store != self.Id {
		return &AddressTaken{Addr: self.Address, Store: store, Ours: self.Id, Dir: n.dir.Path()}
	}
	return ctx.Err()
}

func (n *Node) identify(ctx context.Context, addr string) (store uint64, here bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return n.transport.Identify(ctx, addr)
}
