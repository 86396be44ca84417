package access

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

const (
	memberTimeout = 2 * time.Second
	memberPause   = 10 * time.Millisecond
)

// member is what a scheduler tells the leader.
type member struct {
	Revision    uint64                        `json:"revision"` // of the catalog that it enforces
	Secured     bool                          `json:"secured"`
	Serial      string                        `json:"serial"` // of the certificate in its files
	FirstSerial string                        `json:"first_serial"`
	Seen        []accessadmin.SeenCertificate `json:"seen"`

	name     string // as in "scheduler a"
	answered bool
}

// Member describes this member to the leader.
func (s *Service) Member(context.Context) (any, error) { return s.self(), nil }

func (s *Service) self() member {
	guard := s.Port.Guard
	m := member{Secured: caller.Secured(guard.TLS), Seen: s.Port.seen.list(s.Port.Env.Now()), answered: true}
	if x := guard.Index(); x != nil {
		m.Revision = x.Revision
	}
	m.Serial, m.FirstSerial = SerialOf(guard.TLS), s.Port.FirstSerial
	return m
}

// members asks all members in parallel, and gives each some time to reach a revision.
func (s *Service) members(ctx context.Context, revision uint64) ([]member, error) {
	list, err := s.Members()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	all := make([]member, len(list.Members))
	var asking sync.WaitGroup
	for i, listed := range list.Members {
		asking.Go(func() {
			if listed.MemberId == list.Leader.MemberId {
				all[i] = s.self()
			} else if len(listed.ClientUrls) > 0 {
				all[i] = s.ask(ctx, listed.ClientUrls[0], revision)
			}
			all[i].name = "scheduler " + listed.Name
		})
	}
	asking.Wait()
	return all, nil
}

func (s *Service) ask(ctx context.Context, url string, revision uint64) (m member) {
	for {
		_, err := admin.NewClient(url, s.HTTP.Do).Do(ctx, http.MethodGet, accessRoute+"/member", nil, &m)
		var refused *admin.Error // by a member that does not list the schedulers' names
		m.answered = m.answered || err == nil || errors.As(err, &refused) && refused.StatusCode == http.StatusForbidden
		if err != nil || m.Revision >= revision || s.Port.Env.Sleep(ctx, memberPause) != nil {
			return m
		}
	}
}
