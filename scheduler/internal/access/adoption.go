package access

import (
	"context"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// A replacement scheduler does not know which certificates are revoked until it has adopted the
// stores' catalog. A change would outlast that time, so it accepts none.

var errAdopting = errcode.New(errcode.Unavailable,
	"this scheduler accepts no changes until it knows which certificates are revoked: start the stores that are down")

// logRoute changes nothing that is stored, and helps to find out why a member waits.
const logRoute = "/pd/api/v1/admin/log"

// recoveryRoutes cannot wait for the adoption, which may depend on them.
var recoveryRoutes = []string{"/pd/api/v1/admin/unsafe/remove-failed-stores", "/pd/api/v1/flotilla/keyspaces/accept-loss"}

// GuardChanges guards the requests that this member serves itself. Handler cannot do that, because
// it runs before a request waits for a leader, which may turn out to be this member.
func (p *Port) GuardChanges(next http.Handler) http.Handler {
	if !p.Guard.TLS.Enabled() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && r.URL.Path != logRoute {
			if err := p.checkChange(caller.From(r.Context()), r.URL.Path); err != nil {
				caller.Refuse(w, err)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

func (p *Port) checkChange(who keyspace.Caller, route string) error {
	k := p.Keeper()
	switch {
	case k == nil && (p.Replacement || p.Guard.Index() == nil): // its term may begin at any moment
		return errcode.New(errcode.Unavailable, "this scheduler does not lead: try again, or ask the leader")
	case k == nil || !k.Adopting():
		return p.Guard.Check(who)
	}

	if x := k.NewestOffer(); x != nil && slices.Contains(recoveryRoutes, route) {
		return x.CheckCertificates(who)
	}
	return errAdopting
}

// changingVerbs begin the names of the gRPC methods with which clients change something, except for
// etcd's Put. They must not match the methods that a store needs to register.
var changingVerbs = []string{"Advance", "Delete", "ReportBackup", "Scatter", "Set", "Split", "Update"}

// awaitsAdoption reports whether a gRPC call would change something for a caller who may be revoked.
func (p *Port) awaitsAdoption(ctx context.Context, method string) bool {
	if !p.Guard.TLS.Enabled() {
		return false
	}
	k := p.Keeper()
	unknown := p.Guard.Index() == nil || k != nil && k.Adopting() && caller.Of(ctx, p.Guard.TLS).Privileged

	name := path.Base(method)
	return unknown && (name == "Put" || slices.ContainsFunc(changingVerbs, func(verb string) bool { return strings.HasPrefix(name, verb) }))
}
