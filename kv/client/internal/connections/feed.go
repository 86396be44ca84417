package connections

import (
	"context"

	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// Feed is a stream of a store's change feed.
type Feed = feedpb.Feed_WatchClient

// Feed opens a stream, which ends with ctx. If the last stream to the store has failed, it first
// checks the address.
func (p *Pool) Feed(ctx context.Context, id uint64, failed bool) (Feed, error) {
	if failed {
		brief, cancel := context.WithTimeout(ctx, addressAge)
		p.Refresh(brief, id)
		cancel()
	}
	s, err := p.Get(ctx, id)
	if err != nil {
		return nil, errors.New(err.Error()) // the scheduler's status must not count as the store's
	}
	conn, err := s.feedConn(p)
	if err != nil {
		return nil, err
	}
	return feedpb.NewFeedClient(conn).Watch(ctx)
}

// feedConn returns the connection that all watches share. It carries no commands, because a store
// may close the connection of a watcher that does not read.
func (s *Store) feedConn(p *Pool) (_ *grpc.ClientConn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, p.ErrClosed
	}
	if s.feeds == nil {
		s.feeds, err = p.connect(s.Addr, watchWindow)
	}
	return s.feeds, err
}
