package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// Roster changes the members and their leader. A refusal is an *admin.Error.
type Roster interface {
	Seats(ctx context.Context, probe bool) []member.Seat
	Add(ctx context.Context, req admin.JoinRequest) (*admin.Joined, error)
	Remove(ctx context.Context, id uint64) error
	Transfer(ctx context.Context, id uint64) error // 0: to any other member
	SetPriority(ctx context.Context, id uint64, priority int32) error
}

// withMembers responds with the result of do, or with 503 if no leader is known.
func (h *handler) withMembers(do func(*http.Request, *pdpb.GetMembersResponse) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		list, err := h.Members()
		if err != nil {
			refuse(w, err)
			return
		}
		shown, err := do(r, list)
		if refused := new(*admin.Error); errors.As(err, refused) {
			reply(w, (*refused).StatusCode, **refused)
			return
		}
		answer(w, func(any) (any, error) { return shown, err }, nil)
	}
}

func seatOf(seats []member.Seat, m *pdpb.Member) member.Seat {
	if i := slices.IndexFunc(seats, func(x member.Seat) bool { return x.ID == m.MemberId }); i >= 0 {
		return seats[i]
	}
	return member.Seat{}
}

func showMember(seats []member.Seat, m *pdpb.Member) *admin.Member {
	if m == nil {
		return nil
	}
	seat := seatOf(seats, m)
	return &admin.Member{
		Name: m.Name, MemberID: m.MemberId, PeerURLs: m.PeerUrls, ClientURLs: m.ClientUrls, BinaryVersion: m.BinaryVersion,
		LeaderPriority: seat.Priority, Learner: seat.Learner,
	}
}

func (h *handler) members(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	seats := h.Roster.Seats(r.Context(), false)
	shown := admin.Members{Leader: showMember(seats, list.Leader), EtcdLeader: showMember(seats, list.EtcdLeader)}
	shown.Header.ClusterID, shown.Header.ClusterIDText = list.Header.ClusterId, list.Header.ClusterId
	for _, m := range list.Members {
		shown.Members = append(shown.Members, showMember(seats, m))
	}
	return shown, nil
}

func (h *handler) leader(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	return showMember(h.Roster.Seats(r.Context(), false), list.Leader), nil
}

func (h *handler) health(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	seats := h.Roster.Seats(r.Context(), true)
	shown := make([]admin.MemberHealth, 0, len(list.Members))
	for _, m := range list.Members {
		seat := seatOf(seats, m)
		shown = append(shown, admin.MemberHealth{
			Name: m.Name, MemberID: m.MemberId, ClientURLs: m.ClientUrls,
			Health: seat.Healthy, Release: seat.Release, Zone: seat.Zone,
		})
	}
	return shown, nil
}

// pathMember returns the member that a request's path names by its name or id.
func pathMember(r *http.Request, list *pdpb.GetMembersResponse) (*pdpb.Member, error) {
	name, id := r.PathValue("name"), uint64(0)
	if name == "" {
		var err error
		if id, err = pathID(r); err != nil {
			return nil, err
		}
	}
	for _, m := range list.Members {
		if m.MemberId == id || name != "" && m.Name == name {
			return m, nil
		}
	}
	return nil, &absent{"member " + name + r.PathValue("id")}
}

func (h *handler) addMember(r *http.Request, _ *pdpb.GetMembersResponse) (any, error) {
	var req admin.JoinRequest
	if err := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxSettingsBytes)).Decode(&req); err != nil {
		return nil, badRequest(`the body must have the form {"name": ..., "peer_url": ..., "format": ...}: %v`, err)
	}
	joined, err := h.Roster.Add(r.Context(), req)
	if err == nil {
		events.Record(r.Context(), "member", "member %s is added with the peer URL %s", req.Name, req.PeerURL)
	}
	return joined, err
}

func (h *handler) removeMember(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	m, err := pathMember(r, list)
	if err != nil {
		return nil, err
	}
	if err := h.Roster.Remove(r.Context(), m.MemberId); err != nil {
		return nil, err
	}
	if m.MemberId == list.Leader.GetMemberId() {
		events.Skip(r.Context()) // the next leader has removed this member, and recorded that
	} else {
		events.Record(r.Context(), "member", "member %s is removed", cmp.Or(m.Name, fmt.Sprint(m.MemberId)))
	}
	return fmt.Sprintf("Member %s is removed.", m.Name), nil
}

func (h *handler) setPriority(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	m, err := pathMember(r, list)
	if err != nil {
		return nil, err
	}
	var req admin.PriorityRequest
	if err := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxSettingsBytes)).Decode(&req); err != nil || req.Priority == nil {
		return nil, badRequest(`the body must have the form {"leader-priority": 1}, with a whole number of 32 bits`)
	}
	was := seatOf(h.Roster.Seats(r.Context(), false), m).Priority
	if err := h.Roster.SetPriority(r.Context(), m.MemberId, *req.Priority); err != nil {
		return nil, err
	}
	events.Record(r.Context(), "member", "the priority of member %s changed from %d to %d", m.Name, was, *req.Priority)
	return "The priority is set.", nil
}

// resign records the request first, as transferLeader does, because afterwards this member has no log.
func (h *handler) resign(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	events.Record(r.Context(), "member", "member %s is asked to pass the leadership to any other", list.Leader.GetName())
	return "Another member leads.", h.Roster.Transfer(r.Context(), 0)
}

func (h *handler) transferLeader(r *http.Request, list *pdpb.GetMembersResponse) (any, error) {
	m, err := pathMember(r, list)
	if err != nil {
		return nil, err
	}
	events.Record(r.Context(), "member", "member %s is asked to pass the leadership to %s", list.Leader.GetName(), m.Name)
	return fmt.Sprintf("Member %s leads.", m.Name), h.Roster.Transfer(r.Context(), m.MemberId)
}
