package etcdstore

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
)

const (
	// maxSubscribePause is well below takeoverAllowance, so that waiting renewals reach a new sequencer
	// before it ends their leases.
	maxSubscribePause = 250 * time.Millisecond

	// lateResults is how long forwarded writes wait for a store that is no longer the sequencer. Their
	// outcome is decided by then, but a store that is cut off cannot find it out.
	lateResults = 3 * time.Second
)

// subscriberLoop keeps a gateway's Store subscribed to the store that leads its journal.
type subscriberLoop struct {
	*Store
	lost    time.Time // when it last had a route
	served  bool      // it has had a sequencer
	warning rate.Sometimes
}

func (l *subscriberLoop) run(ctx context.Context) {
	l.lost, l.warning.Interval = time.Now(), time.Minute
	pauses := backoff.Backoff{First: waitingInterval, Max: maxSubscribePause}

	for ctx.Err() == nil {
		accepted, why := l.subscribe(ctx)
		switch {
		case accepted:
			l.setRoute(route{})
			l.lost, l.served = time.Now(), true
			pauses.Reset()
		case isOlderStore(why):
			l.writeBesideOlderStore(ctx)
			l.lost = time.Now()
		case ctx.Err() == nil:
			l.noteFailure(why)
			_ = pauses.Sleep(ctx, env.Real()) // or the Store is closed
		}
	}
}

// noteFailure reports an outage of the sequencer, unless rounds have a better explanation.
func (l *subscriberLoop) noteFailure(why error) {
	l.setRoute(route{})
	if time.Since(l.lost) < stallTimeout || isUnservable(why) {
		return
	}

	l.report(subscriptionLoop, errNoSequencer)
	l.warning.Do(func() {
		l.log.Warn("gateway cannot subscribe to the store that leads the keyspace's journal", "err", why)
	})
}

// subscribe finds the sequencer, and returns when the subscription has ended.
func (l *subscriberLoop) subscribe(ctx context.Context) (accepted bool, why error) {
	// The round finds the leader. It also keeps writes from a journal that has gone back meanwhile.
	if _, err := l.joinRound().wait(ctx); err != nil {
		return false, err
	}
	in, err := l.kv.Keyspace(ctx)
	if err != nil {
		return false, err
	}

	l.expiry.noteDelay(time.Since(l.lost))
	request := &sequencerpb.Subscribe{ClusterId: l.links.o.ClusterID(), KeyspaceId: in.ID, LifeTimeMillis: l.lifeTime().Milliseconds()}
	if l.served {
		request.AvailableMillis = 1 + l.expiry.availableFor().Milliseconds()
	}

	if sub := l.links.subscribeLocally(l.Store, request); sub != nil {
		return true, l.useLocal(ctx, sub)
	}

	addr, err := l.kv.Internal().LeaderOf(ctx, JournalEnd)
	if err != nil {
		return false, err
	}
	return l.use(ctx, l.links.subscribe(l.Store, addr, request))
}

// use routes writes through a subscription until it ends.
func (l *subscriberLoop) use(ctx context.Context, sub *subscription) (accepted bool, why error) {
	defer sub.close()

	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case <-sub.ctx.Done():
		return false, context.Cause(sub.ctx)
	case <-time.After(stallTimeout):
		return false, errNoResult
	case <-sub.accepted:
	}

	l.begin(route{remote: sub})
	select {
	case <-ctx.Done():
	case <-sub.ctx.Done():
	}
	time.AfterFunc(lateResults, sub.abandonWrites)

	// Renewals have waited for this failure, here and in other gateways.
	if why = context.Cause(sub.ctx); errors.Is(why, peerlink.ErrSilent) {
		l.expiry.noteOutage()
	}
	return true, why
}

func (l *subscriberLoop) useLocal(ctx context.Context, sub *localSubscription) (why error) {
	defer sub.sequencer.removeSubscriber(sub)
	l.begin(route{local: sub})

	select {
	case <-ctx.Done():
		return ctx.Err()
	case why = <-sub.ended:
		return why
	}
}

func (l *subscriberLoop) begin(r route) {
	l.setRoute(r)
	l.report(subscriptionLoop, nil)
	l.roundDue.raise() // for the entries that precede the first push
}

// passOnLifeTime tells the sequencer when the keyspace's life time has changed.
func (s *Store) passOnLifeTime() {
	switch r, life := s.route.Load(), s.lifeTime(); {
	case r.local != nil:
		r.local.sequencer.noteLifeTime(life)
	case r.remote != nil && r.remote.lifeTime.Swap(life.Milliseconds()) != life.Milliseconds():
		kind := &sequencerpb.Request_LifeTimeMillis{LifeTimeMillis: life.Milliseconds()}
		r.remote.link.Send(&sequencerpb.Request{Subscription: r.remote.id, Kind: kind})
	}
}
