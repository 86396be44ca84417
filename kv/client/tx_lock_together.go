package client

import (
	"context"
	"errors"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Transactions that lock keys in key order cannot deadlock, but one request after the other costs
// two round trips each. The order matters only to a transaction that waits. So the client first
// sends all requests at once, and none of them waits. If a key is taken, the client releases what
// it has got beyond that key, and only then queues for it.
//
// For example, T1 and T2 both want a and b. T1 gets a, and T2 gets b. T1 keeps a and waits for b,
// while T2 releases b and waits for a.
//
// Until the primary key is locked, no heartbeat keeps the other locks alive. If that takes long, they
// may have expired, so the client also releases them and asks again.
//
// A late copy of the release may remove a lock that the transaction has taken again. The prewrite
// notices that, as it does after an expiry.

const (
	// maxLockRequests limits the concurrent requests of a transaction.
	maxLockRequests = 128

	// maxLockRounds limits how often a call asks for all remaining keys at once, because each round
	// may lock them in vain. The second one usually succeeds if one transaction had all the keys.
	maxLockRounds = 2
)

var errKeyTaken = errors.New("a key cannot be locked without waiting")

// lockSet is a call that locks several keys. Its items have no locks yet.
type lockSet struct {
	batch
	locker *locker
	reads  bool // the caller needs the values
}

// grant is the response to a request that has locked all of its keys.
type grant struct {
	keys     [][]byte
	response *kvrpcpb.PessimisticLockResponse
	received time.Time
}

// lockItems locks those of the sorted items that have no lock yet. With reads, it keeps their values.
func (l *locker) lockItems(ctx context.Context, items []item, reads bool) error {
	s := &lockSet{locker: l, reads: reads}
	for _, it := range items {
		if _, ok := l.held[string(it.key)]; !ok {
			s.items = append(s.items, item{key: it.key, place: it.place})
		}
	}

	for round := 0; len(s.items) > 0; round++ {
		s.primary = l.primaryFor(&s.batch)
		if round < maxLockRounds && s.cut(0) < len(s.items) {
			if err := s.tryAll(ctx); err != nil || len(s.items) == 0 {
				return err
			}
		}

		taken, err := l.lockSome(ctx, &s.batch, s.cut(0), reads)
		if err != nil {
			return err
		}
		s.items = s.items[taken:]
	}
	return nil
}

// cut returns the end of the request that begins at from. Only a forced lock returns a value that is
// newer than the snapshot, and it takes one key.
func (s *lockSet) cut(from int) int {
	if s.reads || s.locker.newKeys {
		return from + 1
	}
	return s.locker.tx.client.cut(&s.batch, from)
}

// tryAll asks for all locks at once. It keeps those before the first that it does not get, and
// removes their items.
func (s *lockSet) tryAll(ctx context.Context) error {
	l := s.locker
	hadPrimary, asked := l.primary != nil, l.tx.client.options.Env.Now()
	grants, err := s.askAll(ctx)

	alive := len(grants)
	if first := grants[0]; !hadPrimary && first.received.Sub(asked) > lockTTL/2 {
		alive = len(first.keys)
	}

	kept := 0
	for kept < alive && grants[kept].keys != nil {
		g := grants[kept]
		kept += len(g.keys)
		if len(g.keys) > 1 {
			l.hold(g.keys, l.tx.start)
		} else if failed := l.granted(g.keys[0], g.response, s.reads); failed != nil && !mayRunAgain(err) {
			err = failed // a conflict must not be hidden: the transaction could go on, and lose an update
		}
	}
	s.items = s.items[kept:]

	var beyond [][]byte
	for _, g := range grants[kept:] {
		beyond = append(beyond, g.keys...)
	}
	if err == nil && len(beyond) > 0 {
		err = l.tx.client.releaseLocks(ctx, l.tx.start, beyond)
	}
	if err != nil {
		l.doubt(beyond) // they are released when the transaction ends
	}
	return err
}

// askAll sends requests that do not wait, until one fails. It returns each grant at the index of its
// first item.
func (s *lockSet) askAll(ctx context.Context) ([]grant, error) {
	l := s.locker
	grants := make([]grant, len(s.items))
	ask := func(ctx context.Context, from, to int) (int, error) {
		a, keys, err := l.send(ctx, &s.batch, from, to, func(cmd *wire.Lock) { cmd.Force = len(cmd.Keys) == 1 })
		switch {
		case err != nil:
			return 0, err
		case len(a.Errors) > 0:
			return 0, errKeyTaken // any other key error recurs when the key has its turn
		case from == 0:
			l.keepAlive(keys[0]) // another region may take longer than this lock lives
		}

		grants[from] = grant{keys: keys, response: a, received: l.tx.client.options.Env.Now()}
		return len(keys), nil
	}

	requests := &tasks.Batch{
		Env: l.tx.client.options.Env, Len: len(s.items), Workers: maxLockRequests, Cut: s.cut, Serve: ask,
		Prefer: func(err error) bool { return err != nil && !errors.Is(err, errKeyTaken) },
	}
	if err := requests.Run(ctx); !errors.Is(err, errKeyTaken) {
		return grants, err
	}
	return grants, nil
}
