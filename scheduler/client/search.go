package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc/connectivity"
)

// advertisedTimeout limits the wait for the leader's advertised address after it has answered at
// another one. With port forwarding the advertised one may lead nowhere, or to another cluster.
const advertisedTimeout = 300 * time.Millisecond

var errLeaderLost = errors.New("the leader has just been lost")

// answer is the result of asking one address whether the leader is there.
type answer struct {
	list
	addr   string
	from   *member
	err    error // nil: the member leads
	weight int   // of err; a caller gets the heaviest error
}

// The weights of errors.
const (
	_         = iota // the address is unreachable
	handshake        // the user can fix it
	rejected         // a retry does not help
	electing         // a member of the cluster, which may soon know a leader
)

// search asks every member again and again until one proves to lead. Each has its own goroutine,
// so that a silent one delays no other. If the leader responds only through a follower, search
// returns that route. ok is false after Close.
func (t *tracker) search() (found answer, ok bool) {
	var askers sync.WaitGroup
	defer askers.Wait()
	ctx, cancel := context.WithCancel(t.c.ctx)
	defer cancel()
	answers := make(chan answer)
	var asked []string
	detours := detours{tracker: t, answers: answers, start: askers.Go}
	failed := map[string]answer{}
	var settled <-chan time.Time // set when found is the leader at an address that it does not advertise
	for {
		for _, addr := range t.c.members.endpoints() {
			if !slices.Contains(asked, addr) {
				asked = append(asked, addr)
				askers.Go(func() { t.keepAsking(ctx, addr, answers) })
			}
		}
		select {
		case a := <-answers:
			switch {
			case a.err != nil:
				failed[a.addr] = a
				detours.try(ctx, a)
			case a.addr == a.leader || t.follows(a.from.route):
				return a, true
			case a.from.forwarded():
				detours.add(a)
			case settled == nil:
				found, settled = a, time.After(advertisedTimeout)
			}
		case <-settled:
			return found, true
		case <-detours.due:
			if settled == nil {
				return detours.best, true
			}
		case <-ctx.Done():
			return found, false
		}
		if settled == nil {
			t.fail(heaviest(asked, failed), len(failed) == len(t.c.members.endpoints()))
		} else if _, useless := failed[found.leader]; useless {
			return found, true
		}
	}
}

func heaviest(addrs []string, failed map[string]answer) error {
	var most answer
	for _, addr := range addrs {
		if a, ok := failed[addr]; ok && (most.err == nil || a.weight > most.weight) {
			most = a
		}
	}
	return most.err
}

func (t *tracker) keepAsking(ctx context.Context, addr string, answers chan<- answer) {
	for pauses := (backOff{env: t.c.o.Env}); ctx.Err() == nil; _ = pauses.sleep(ctx) {
		select {
		case answers <- t.c.members.probe(ctx, addr):
		case <-ctx.Done():
		}
	}
}

// probe asks one address whether the leader is there.
func (m *members) probe(ctx context.Context, addr string) answer {
	a := answer{addr: addr}
	if a.from, a.err = m.dial(route{addr: addr}); a.err != nil {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	if a.list, a.err = m.ask(ctx, a.from); a.err == nil {
		// A deposed leader may still name itself, and a leader may have more than one address.
		if a.err = m.leads(ctx, a.from); a.err != nil && a.leader != addr {
			a.err = errors.WithMessagef(a.err, "%s says that %s leads", addr, a.leader)
		}
	}
	_, again := callError(a.err)
	switch {
	case a.err == nil:
	case !again && !slices.Contains(m.given, addr): // only what the user has given may fail a call
		a.err = errors.Errorf("%s: %v", addr, a.err)
	case !again:
		a.weight = rejected
	case a.from.conn.GetState() == connectivity.Ready && ctx.Err() == nil:
		a.weight = electing
	default:
		if isHandshake(a.err) {
			a.weight = handshake
		}
		a.from.conn.ResetConnectBackoff() // our pauses decide when to dial again
	}
	return a
}
