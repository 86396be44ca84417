package access

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

const (
	memberTimeout = 2 * time.Second
	memberPause   = 10 * time.Millisecond

	sightingsInterval = time.Minute
)

// member is what a scheduler tells the leader.
type member struct {
	Revision    uint64                        `json:"revision"` // of the catalog that it enforces
	Secured     bool                          `json:"secured"`
	Serial      string                        `json:"serial"` // of the certificate in its files
	FirstSerial string                        `json:"first_serial"`
	Seen        []accessadmin.SeenCertificate `json:"seen"`
	Sightings   []sighting                    `json:"sightings"`
	Level       uint64                        `json:"level"` // of its release; only a leader of 0.6.0 reads it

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
	m.Sightings, m.Level = s.Port.seen.sightings(s.Port.Env.Now()), feature.Newest
	return m
}

// FollowMembers collects the certificates that the other members have seen, until ctx ends. A
// client may have called only an earlier leader.
func (s *Service) FollowMembers(ctx context.Context) {
	for s.Port.Guard.TLS.Enabled() {
		_, _ = s.members(ctx, 0) // the next round asks again
		if s.Port.Env.Sleep(ctx, sightingsInterval) != nil {
			return
		}
	}
}

// members asks all members in parallel, and gives each some time to reach a revision. This member
// learns the certificates that they have seen.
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
			if listed.MemberId == list.Leader.GetMemberId() {
				all[i] = s.self()
			} else if len(listed.ClientUrls) > 0 {
				all[i] = s.ask(ctx, listed.ClientUrls[0], revision)
				s.Port.seen.learn(all[i].Sightings)
				s.Port.seen.learn(tokenSightings(all[i].Seen))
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
