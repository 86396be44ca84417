package member

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// goneRoute is on the peer port, and is followed by the id of a member.
const goneRoute = "/flotilla/gone/"

// withGoneRoute responds with 410 for an id that is not a member's. It precedes the check of revoked
// certificates, because two lost hosts that do not record their removal could form a cluster.
func withGoneRoute(members func() []*membership.Member, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if digits, asked := strings.CutPrefix(r.URL.Path, goneRoute); asked {
			id, err := strconv.ParseUint(digits, 10, 64)
			all := members()
			if err == nil && len(all) > 0 && !slices.ContainsFunc(all, func(x *membership.Member) bool { return uint64(x.ID) == id }) {
				w.WriteHeader(http.StatusGone)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

func (m *Member) isGoneAt(url string, id uint64) bool {
	ctx, cancel := context.WithTimeout(m.ctx, ProbeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint(strings.TrimSuffix(url, "/"), goneRoute, id), nil)
	if err != nil {
		return false
	}

	resp, err := m.peerClient.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close() // the status says enough
	return resp.StatusCode == http.StatusGone
}

// peerConfirmsRemoval reports whether another member lists the cluster without this one. etcd takes
// every 403 for a removal, also that of a revoked certificate, which the operator can replace.
func (m *Member) peerConfirmsRemoval(self uint64, known []Info) bool {
	return slices.ContainsFunc(known, func(other Info) bool {
		return other.ID != self && len(other.PeerURLs) > 0 && m.isGoneAt(other.PeerURLs[0], self)
	})
}

// MarkRemoved prevents all later starts, and returns the error that ends the member. Two removed
// members could otherwise form a cluster whenever the others are out of their reach.
func (m *Member) MarkRemoved() error {
	if m.dir.joining() { // it has no vote, and its next start joins again
		return m.removed()
	}
	if err := m.dir.Write(removedFile, nil); err != nil {
		m.log.Warn("the removal of this member could not be recorded", "err", err)
	}
	return m.removed()
}
