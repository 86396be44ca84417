package member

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

// Add adds a learner, which has no vote and does not count for the majority.
func (r *Roster) Add(ctx context.Context, req admin.JoinRequest) (joined *admin.Joined, err error) {
	err = r.change(ctx, func(ctx context.Context, e *localEtcd, _ storage.KV) error {
		earlier, err := r.member.admit(req, e.Server.Cluster().Members())
		if err == nil && earlier != nil {
			_, err = e.Server.RemoveMember(ctx, uint64(earlier.ID))
		}
		if err != nil {
			return err
		}
		// etcd derives an id from the URL and the second, and never accepts a removed id again.
		learner := membership.NewMemberAsLearner(req.Name, nil, fmt.Sprint(r.member.env.Rand().Uint64()), nil)
		learner.PeerURLs = []string{req.PeerURL}
		members, err := e.Server.AddMember(ctx, *learner)
		if err != nil {
			return err
		}
		r.member.log.Info("member added as a learner", "name", req.Name, "peer", req.PeerURL)
		var list []string
		for _, x := range members {
			list = append(list, x.Name+"="+x.PeerURLs[0])
		}
		joined = &admin.Joined{InitialCluster: strings.Join(list, ","), Format: r.member.dir.Format()}
		return nil
	})
	return joined, err
}

// admit checks a request to join. It returns the learner that an earlier attempt has left.
func (m *Member) admit(req admin.JoinRequest, members []*membership.Member) (earlier *membership.Member, err error) {
	switch why := m.config.WrongURL(req.PeerURL); {
	case wrongNewName(req.Name) != "":
		return nil, refuse(http.StatusBadRequest, "name: %s", wrongNewName(req.Name))
	case why != "":
		return nil, refuse(http.StatusBadRequest, "peer_url: %s", why)
	case req.Format < m.dir.Format():
		return nil, refuse(http.StatusConflict, "the cluster's data has format %d, and the release of %s knows formats up to %d: run the newer release",
			m.dir.Format(), req.Name, req.Format)
	case m.config.single():
		return nil, refuse(http.StatusConflict, "member %s has no peer port: restart it with --peer-urls first", m.config.Name)
	}
	var other *membership.Member // another learner
	for _, x := range members {
		sameName, sameURL := x.Name == req.Name, Authority(x.PeerURLs[0]) == Authority(req.PeerURL)
		switch {
		case x.IsLearner && (sameName || sameURL):
			earlier = x
		case x.IsLearner:
			other = x
		case sameName:
			return nil, refuse(http.StatusConflict, "the cluster has a member %s: choose another --name, or, if that member has lost its disk, run flotilla member remove %[1]s", x.Name)
		case sameURL:
			return nil, refuse(http.StatusConflict, "%s is the peer URL of member %s: choose another, or, if that member has lost its disk, run flotilla member remove %[2]s", req.PeerURL, x.Name)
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
func (r *Roster) Remove(ctx context.Context, id uint64) error {
	return r.change(ctx, func(ctx context.Context, e *localEtcd, kv storage.KV) error {
		seats := r.Seats(ctx, true)
		if err := checkRemoval(seats, id); err != nil {
			return err
		}
		if id == e.id() {
			next, err := r.transfer(ctx, seats, 0)
			if err == nil {
				_, err = r.member.api(next.URL).RemoveMemberByID(ctx, id)
			}
			return err
		}
		if _, err := e.Server.RemoveMember(ctx, id); err != nil {
			return err
		}
		r.member.log.Info("member removed", "id", id)
		_, _ = kv.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Delete(storage.PriorityPath(id))}}) // no member gets that id again
		return nil
	})
}
