package api

import (
	"net/http"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func showMember(m *pdpb.Member) *admin.Member {
	if m == nil {
		return nil
	}
	return &admin.Member{
		Name: m.Name, MemberID: m.MemberId, PeerURLs: m.PeerUrls, ClientURLs: m.ClientUrls, BinaryVersion: m.BinaryVersion,
	}
}

func (h *handler) members(w http.ResponseWriter, _ *http.Request) {
	resp, err := h.Members()
	if err != nil {
		refuse(w, err)
		return
	}
	shown := admin.Members{Leader: showMember(resp.Leader), EtcdLeader: showMember(resp.EtcdLeader)}
	shown.Header.ClusterID, shown.Header.ClusterIDText = resp.Header.ClusterId, resp.Header.ClusterId
	for _, m := range resp.Members {
		shown.Members = append(shown.Members, showMember(m))
	}
	reply(w, http.StatusOK, shown)
}

// health lists the members, and reports only the leader as healthy: the state of the others is
// unknown here.
func (h *handler) health(w http.ResponseWriter, _ *http.Request) {
	resp, err := h.Members()
	if err != nil {
		refuse(w, err)
		return
	}
	shown := make([]admin.MemberHealth, 0, len(resp.Members))
	for _, m := range resp.Members {
		shown = append(shown, admin.MemberHealth{Name: m.Name, MemberID: m.MemberId, ClientURLs: m.ClientUrls, Health: m.MemberId == resp.Leader.MemberId})
	}
	reply(w, http.StatusOK, shown)
}
