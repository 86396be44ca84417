package raftstore

import (
	"sync"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// leading holds the listeners of OnLead.
type leading struct {
	mu        sync.Mutex
	listeners []func(region, term uint64)
}

// OnLead registers f. The store calls f when it begins to lead a region in a term, and with
// term 0 when it stops leading it. The calls for one region are ordered. They run on the
// raft workers, so f must not block.
func (s *Store) OnLead(f func(region, term uint64)) {
	s.leading.mu.Lock()
	defer s.leading.mu.Unlock()
	s.leading.listeners = append(s.leading.listeners, f)
}

func (l *leading) notify(region, term uint64) {
	l.mu.Lock()
	listeners := l.listeners
	l.mu.Unlock()
	for _, f := range listeners {
		f(region, term)
	}
}

func (s *Store) onRole(r peer.RoleChange) {
	what := "role changed"
	if r.Role == r.Before {
		what = "leader changed"
	}
	s.logger.Info(what, "region", r.Region, "peer", r.Peer, "role", r.Role.String(), "term", r.Term, "leader", r.Leader)
	if s.options.Events.OnRole != nil {
		s.options.Events.OnRole(r)
	}
	switch {
	case r.Role == raft.Leader:
		s.reporter.onLeading(r.Region)
		s.leading.notify(r.Region, r.Term)
	case r.Before == raft.Leader:
		s.leading.notify(r.Region, 0)
	}
}
