package member

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Two members of etcd work together while either knows the other's peer URL. So a member with a
// new URL still takes part, and nothing would show the mistake until the last one has moved.
//
// Such a member asks another to record its URL, and is not ready before. The other one first calls
// it there. If all have moved, moved-members tells each where to find the others meanwhile.

const (
	// The routes that the peer port serves beside etcd's.
	whoRoute   = "/flotilla/member"
	moveRoute  = "/flotilla/move"
	reachRoute = "/flotilla/reach"

	// moveElections is how many election intervals a member tries to record its peer URL.
	moveElections = 15
)

// whereabouts identifies a running member of etcd, and the peer URL with which it was started.
type whereabouts struct {
	Cluster uint64 `json:"cluster,string"`
	Member  uint64 `json:"member,string"`
	PeerURL string `json:"peer_url"`
}

// mover keeps the recorded peer URLs true.
type mover struct {
	*Member
	local *localEtcd // Member.etcd, which is set only after the peer port has begun to serve
}

func (m mover) self() whereabouts {
	return whereabouts{uint64(m.local.Server.Cluster().ID()), m.local.id(), m.config.peerURL()}
}

// whoIsAt returns the member that answers at a peer URL.
func (m mover) whoIsAt(ctx context.Context, url string) (w whereabouts, err error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	_, err = m.peerAPI(url).Do(ctx, http.MethodGet, whoRoute, nil, &w)
	return w, err
}

// leadsHere reports whether a peer URL is this member's, perhaps under another name.
func (m mover) leadsHere(ctx context.Context, url string) bool {
	if url == m.config.peerURL() {
		return true
	}
	w, _ := m.whoIsAt(ctx, url)
	return w == m.self()
}

// otherVoters returns the members that can record this one's peer URL.
func (e *localEtcd) otherVoters() []*membership.Member {
	return slices.DeleteFunc(e.Server.Cluster().Members(), func(x *membership.Member) bool { return x.IsLearner || uint64(x.ID) == e.id() })
}

// settledPause is the time between two checks while the right peer URL is recorded.
const settledPause = time.Second

// keepPeerURL has this member's peer URL recorded whenever another one is, until the member closes
// or must refuse to run. One check at the start is not enough: etcd replays earlier changes from
// its log, and a change that was given up may still be committed.
func (m mover) keepPeerURL() error {
	_, election := m.config.Timing()
	moved, _ := m.config.movedMembers() // Validate has passed
	settled, told := m.env.Now(), m.env.Now()
	for pause := time.Duration(0); m.env.Sleep(m.ctx, pause) == nil; {
		pause = env.UntilTick(m.env, retryPause)
		self, others := m.local.Server.Cluster().Member(m.local.Server.MemberID()), m.local.otherVoters()
		if self == nil || len(others) == 0 || self.PeerURLs[0] == m.config.peerURL() { // for a sole voter see TakeSeat
			settled, pause = m.env.Now(), env.UntilTick(m.env, settledPause)
			continue
		}
		if err := m.redirect(others, moved); err != nil {
			return err
		}
		err, stored := m.askToMove(others), self.PeerURLs[0]
		switch now := m.env.Now(); {
		case err == nil:
			settled = now
		case m.leadsHere(m.ctx, stored):
			settled, pause = now, remindEvery
		case len(moved) == 0 && now.Sub(settled) > moveElections*election:
			return notMember("member %s was started with the peer URL %s, but its cluster knows it at %s, and cannot record the change: %v; "+
				"start it at %[3]s again, or, if the others have moved too, give each the new peer URLs with --moved-members",
				m.config.Name, m.config.peerURL(), stored, err)
		case now.Sub(told) > remindEvery:
			told = now
			m.log.Warn("the new peer URL is not recorded yet, trying again", "recorded", stored, "new", m.config.peerURL(), "err", err)
		}
	}
	return nil
}

// redirect makes etcd, and the given copies of the members, use the peer URLs of moved-members.
func (m mover) redirect(others []*membership.Member, moved map[string]string) error {
	var names []string
	for _, x := range m.local.Server.Cluster().Members() {
		names = append(names, x.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(moved)) {
		if name != m.config.Name && !slices.Contains(names, name) {
			return &complaint.Bad{Of: "scheduler", Key: "moved-members", Why: fmt.Sprintf("the cluster has no member %q: its members are %q", name, names)}
		}
	}
	for _, x := range others {
		if url := moved[x.Name]; url != "" && url != x.PeerURLs[0] {
			x.PeerURLs = []string{url}
			m.local.peers.raft.UpdatePeer(x.ID, x.PeerURLs)
		}
	}
	return nil
}

// askToMove asks one member after the other to record this one's peer URL.
func (m mover) askToMove(others []*membership.Member) error {
	var refusal, silence error
	for _, x := range others {
		ctx, cancel := context.WithTimeout(m.ctx, changeTimeout/2)
		_, err := m.peerAPI(x.PeerURLs[0]).Do(ctx, http.MethodPost, moveRoute, m.self(), nil)
		cancel()
		switch {
		case err == nil:
			return nil
		case errors.As(err, new(*admin.Error)):
			refusal = err
		default:
			silence = errors.Wrap(err, "no other member answers")
		}
	}
	return cmp.Or(refusal, silence)
}

// record stores the peer URL of a member, if that member answers there.
func (m mover) record(ctx context.Context, w whereabouts) error {
	members := m.local.Server.Cluster().Members()
	i := slices.IndexFunc(members, func(x *membership.Member) bool { return uint64(x.ID) == w.Member })
	switch why := m.config.WrongURL(w.PeerURL); {
	case w.Cluster != m.self().Cluster || i < 0:
		return refuse(http.StatusConflict, "member %s does not know it as a member", m.config.Name)
	case why != "":
		return refuse(http.StatusBadRequest, "%s", why)
	case network.IsWildcard(HostOf(w.PeerURL)):
		return refuse(http.StatusBadRequest, "other members cannot dial %s: set advertise-peer-urls", w.PeerURL)
	case members[i].PeerURLs[0] == w.PeerURL:
		return nil
	}
	if there, err := m.whoIsAt(ctx, w.PeerURL); there != w {
		return refuse(http.StatusConflict, "member %s does not reach it at the new URL: %v", m.config.Name, cmp.Or(err, errors.New("another member answers")))
	}
	if there, _ := m.whoIsAt(ctx, members[i].PeerURLs[0]); there.Cluster == w.Cluster && there.Member == w.Member && there != w {
		return refuse(http.StatusConflict, "a copy of it still runs at the old URL")
	}
	// etcd gives no two members one URL. A member that had this one has moved too. Until it says
	// where, it gets a URL with port 0, which leads nowhere.
	for _, x := range members {
		if x.PeerURLs[0] == w.PeerURL {
			if err := m.setPeerURL(ctx, x, fmt.Sprintf("%s://moved-%s@127.0.0.1:0", m.config.scheme(), x.ID)); err != nil {
				return err
			}
		}
	}
	return m.setPeerURL(ctx, members[i], w.PeerURL)
}

func (m mover) setPeerURL(ctx context.Context, x *membership.Member, url string) error {
	if m.local.Server.Leader() == 0 {
		return refuse(http.StatusServiceUnavailable, "%v", m.NoMajority())
	}
	ctx, cancel := context.WithTimeout(ctx, 2*ProbeTimeout) // Raft drops a change silently while another is in progress
	defer cancel()
	from := x.PeerURLs[0]
	x.PeerURLs = []string{url}
	if _, err := m.local.Server.UpdateMember(ctx, *x); err != nil {
		return refuse(http.StatusServiceUnavailable, "no majority has confirmed it to member %s: %v", m.config.Name, err)
	}
	m.log.Info("member has another peer URL", "name", x.Name, "from", from, "to", url)
	return nil
}

// routes adds whoRoute, moveRoute, reachRoute and survivor.Route to etcd's handler of the peer port.
func (m mover) routes(etcd http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", m.withSurvivorRoute(m.local, etcd))
	mux.HandleFunc("GET "+whoRoute, func(w http.ResponseWriter, _ *http.Request) { replyJSON(w, http.StatusOK, m.self()) })
	mux.Handle("POST "+moveRoute, memberHandler(m.record, "The peer URL is recorded."))
	mux.Handle("POST "+reachRoute, memberHandler(m.reach, "The member responds at its peer URL."))
	return mux
}

// memberHandler serves a request in which a member describes itself.
func memberHandler(serve func(context.Context, whereabouts) error, success string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var asking whereabouts
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<12)).Decode(&asking)
		if err == nil {
			err = serve(r.Context(), asking)
		}
		if err == nil {
			replyJSON(w, http.StatusOK, success)
			return
		}
		refused := &admin.Error{StatusCode: http.StatusBadRequest, Message: "the body does not describe a member: " + err.Error()}
		errors.As(err, &refused)
		replyJSON(w, refused.StatusCode, refused)
	}
}

func replyJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(v) // or the caller has gone
}
