package server

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/guard"
)

// Database is the client of the etcd inside s, with which a test writes what no caller can.
func Database(s *Server) *clientv3.Client {
	_, client := s.member.Etcd()
	return client
}

// Etcd is the etcd inside s.
func Etcd(s *Server) *etcdserver.EtcdServer {
	etcd, _ := s.member.Etcd()
	return etcd
}

// Compact compacts the database of s and rewrites its file.
func Compact(ctx context.Context, s *Server) error { return s.member.Compact(ctx) }

// Methods returns those that have been classified, and all that are registered.
func Methods() (classified, all map[string]guard.Access) { return offered(), notOffered() }

// Wrapping returns a host whose member sees its database through wrap.
func Wrapping(h Host, wrap func(storage.KV) storage.KV) Host {
	h.wrap = wrap
	return h
}

// Crowd takes the room for forwarded calls and streams but for spare of each, until leave is called.
func Crowd(s *Server, spare int64) (leave func()) {
	s.forwarded.Add(maxForwarded - spare)
	s.relayed.Add(maxRelayed - spare)
	return func() {
		s.forwarded.Add(spare - maxForwarded)
		s.relayed.Add(spare - maxRelayed)
	}
}

// CrowdCalls takes all room for forwarded calls, and none for streams, until leave is called.
func CrowdCalls(s *Server) (leave func()) {
	s.forwarded.Add(maxForwarded)
	return func() { s.forwarded.Add(-maxForwarded) }
}

// KeepHealth keeps the cached health report for an hour, as if it had been slow to compute.
func KeepHealth(s *Server) {
	c := s.term.Load().health
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = c.now().Add(time.Hour)
}

// WatchersOfThisTerm returns a function that counts the present term's watchers, even after its end.
func WatchersOfThisTerm(s *Server) func() int { return s.term.Load().topology.Watchers }
