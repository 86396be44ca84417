package server

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// MaxMembers is the largest number of members.
const MaxMembers = 7

// roster changes the members and the leader. It implements api.Roster.
type roster struct{ *Server }

func refuse(status int, format string, args ...any) error {
	return &admin.Error{StatusCode: status, Message: fmt.Sprintf(format, args...)}
}

// change runs one change at a time, on the leader. kv is guarded by its term.
func (s roster) change(ctx context.Context, do func(ctx context.Context, m *etcdMember, kv storage.KV) error) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
	case <-ctx.Done():
		return errors.Wrap(ctx.Err(), "another change of the members is in progress")
	}
	l := s.leadership.Load()
	if l == nil || !l.Valid() {
		return errors.New("this member does not lead")
	}
	return do(ctx, s.etcd.Load(), storage.Guarded(s.kv, l.Guard()))
}

// Add adds a learner, which has no vote and does not count for the majority.
func (s roster) Add(ctx context.Context, req admin.JoinRequest) (joined *admin.Joined, err error) {
	err = s.change(ctx, func(ctx context.Context, m *etcdMember, _ storage.KV) error {
		earlier, err := s.admit(req, m.Server.Cluster().Members())
		if err == nil && earlier != nil {
			_, err = m.Server.RemoveMember(ctx, uint64(earlier.ID))
		}
		if err != nil {
			return err
		}
		// etcd derives an id from the URL and the second, and never accepts a removed id again.
		learner := membership.NewMemberAsLearner(req.Name, nil, fmt.Sprint(s.env.Rand().Uint64()), nil)
		learner.PeerURLs = []string{req.PeerURL}
		members, err := m.Server.AddMember(ctx, *learner)
		if err != nil {
			return err
		}
		s.log.Info("member added as a learner", "name", req.Name, "peer", req.PeerURL)
		var list []string
		for _, x := range members {
			list = append(list, x.Name+"="+x.PeerURLs[0])
		}
		joined = &admin.Joined{InitialCluster: strings.Join(list, ","), Format: s.dir.currentFormat()}
		return nil
	})
	return joined, err
}

// admit checks a request to join. It returns the learner that an earlier attempt has left.
func (s roster) admit(req admin.JoinRequest, members []*membership.Member) (earlier *membership.Member, err error) {
	switch why := s.config.wrongURL(req.PeerURL); {
	case wrongNewName(req.Name) != "":
		return nil, refuse(http.StatusBadRequest, "name: %s", wrongNewName(req.Name))
	case why != "":
		return nil, refuse(http.StatusBadRequest, "peer_url: %s", why)
	case req.Format < s.dir.currentFormat():
		return nil, refuse(http.StatusConflict, "the cluster's data has format %d, and the release of %s knows formats up to %d: run the newer release",
			s.dir.currentFormat(), req.Name, req.Format)
	case s.config.single():
		return nil, refuse(http.StatusConflict, "member %s has no peer port: restart it with --peer-urls first", s.config.Name)
	}
	var other *membership.Member // another learner
	for _, m := range members {
		sameName, sameURL := m.Name == req.Name, authority(m.PeerURLs[0]) == authority(req.PeerURL)
		switch {
		case m.IsLearner && (sameName || sameURL):
			earlier = m
		case m.IsLearner:
			other = m
		case sameName:
			return nil, refuse(http.StatusConflict, "the cluster has a member %s: choose another --name, or, if that member has lost its disk, run flotilla member remove %[1]s", m.Name)
		case sameURL:
			return nil, refuse(http.StatusConflict, "%s is the peer URL of member %s: choose another, or, if that member has lost its disk, run flotilla member remove %[2]s", req.PeerURL, m.Name)
		}
	}
	switch {
	case other != nil: // etcd allows one learner
		return nil, errors.Errorf("member %s is joining; if it has given up, run flotilla member remove %[1]s", other.Name)
	case earlier == nil && len(members) >= MaxMembers:
		return nil, refuse(http.StatusConflict, "the cluster has %d members, which is the limit: remove one first", len(members))
	}
	return earlier, nil
}

// Remove removes a member, unless too few healthy ones would remain.
func (s roster) Remove(ctx context.Context, id uint64) error {
	return s.change(ctx, func(ctx context.Context, m *etcdMember, kv storage.KV) error {
		seats := s.Seats(ctx, true)
		if err := checkRemoval(seats, id); err != nil {
			return err
		}
		if id == m.id() {
			next, err := s.transfer(ctx, seats, 0)
			if err == nil {
				_, err = s.peers.api(next.URL).RemoveMemberByID(ctx, id)
			}
			return err
		}
		if _, err := m.Server.RemoveMember(ctx, id); err != nil {
			return err
		}
		s.log.Info("member removed", "id", id)
		_, _ = kv.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Delete(storage.PriorityPath(id))}}) // no member gets that id again
		return nil
	})
}
