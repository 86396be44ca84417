package member

import (
	"cmp"
	"context"
	"net/http"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// A learner receives the log over connections that it has opened itself, so it catches up even if
// nobody can call it. As a voter it would count for the majority, although no other member could
// forward a request to it. So a learner asks for a vote only after the leader has called it.

// promote makes this learner a voter, if the leader reaches it at its recorded peer URL.
func (m mover) promote(ctx context.Context) error {
	leader := m.local.Server.Cluster().Member(m.local.Server.Leader())
	if leader == nil {
		return m.NoMajority()
	}

	_, err := m.peerAPI(leader.PeerURLs[0]).Do(ctx, http.MethodPost, reachRoute, m.self(), nil)
	if errors.As(err, new(*admin.NoRoute)) { // the leader runs 0.6.0, so only this member can check the URL
		err = m.reach(ctx, m.self())
	}
	if err != nil {
		return errors.Wrap(err, "it gets no vote before the leader has reached it")
	}

	_, err = m.local.Server.PromoteMember(ctx, m.local.id())
	return err
}

// reach returns an error unless a member responds at its recorded peer URL. It calls no URL that the
// request names.
func (m mover) reach(ctx context.Context, w whereabouts) error {
	recorded := m.local.Server.Cluster().Member(types.ID(w.Member))
	if w.Cluster != m.self().Cluster || recorded == nil {
		return refuse(http.StatusConflict, "member %s does not know it as a member", m.config.Name)
	}

	url := recorded.PeerURLs[0]
	if there, err := m.whoIsAt(ctx, url); there != w {
		return refuse(http.StatusConflict, "member %s does not reach member %s at the peer URL %s: %v; "+
			"open that port, or start %[2]s again with the right --advertise-peer-urls",
			m.config.Name, recorded.Name, url, cmp.Or(err, errors.New("another member responds")))
	}
	return nil
}
