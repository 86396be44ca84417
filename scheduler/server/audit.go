package server

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func (s *Server) newAuditor() *auditor {
	return &auditor{
		Member: s.config.Name, Log: s.eventLog,
		Forwards: func(ctx context.Context, method string) bool { return s.forwardTo(ctx, method) != "" },
		KV: func() storage.KV {
			if s.ClusterID() == 0 {
				return nil
			}
			return s.member.KV()
		},
	}
}

// observe records the beginning of a term, and returns the loop that records what follows.
func (s *Server) observe(t *term) func() {
	t.events.Note(admin.Event{Kind: "member", Text: fmt.Sprintf("member %s leads", s.config.Name)})
	if t.cluster.AwaitsStores() {
		t.events.Note(admin.Event{Kind: "recovery", Text: "this scheduler replaces a lost one, whose events are lost with it"})
	}
	o := &events.Observer{Log: t.events, Stores: t.cluster.Stores, Recovery: func() recovery.Status { return t.coordinator.Recovery().Status }}
	return func() { o.Run(t.ctx) }
}

// eventLog returns nil if this member does not lead.
func (s *Server) eventLog() *events.Log {
	if t := s.term.Load(); t != nil {
		return t.events
	}
	return nil
}

func (s *Server) readEvents(ctx context.Context, q admin.EventQuery) (*admin.Events, error) {
	l := s.eventLog()
	if l == nil {
		return nil, errcode.New(errcode.Unavailable, phrase.NotLeader)
	}
	return l.Read(ctx, q)
}
