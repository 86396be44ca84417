package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/internal/caller"
)

// backups serves what the backup jobs have reported.
func (h *handler) backups(w http.ResponseWriter, r *http.Request) {
	if h.Backups == nil {
		refuse(w, errNotLeading)
		return
	}

	switch list, err := h.Backups(r.Context()); {
	case err != nil:
		fail(w, err)
	case list == nil:
		refuse(w, errNotLeading)
	default:
		reply(w, http.StatusOK, list)
	}
}

// gateways serves what the gateways have reported.
func (h *handler) gateways(w http.ResponseWriter, _ *http.Request) {
	list := optional(h.Gateways)
	if list == nil {
		refuse(w, errNotLeading)
		return
	}
	reply(w, http.StatusOK, list)
}

// usage serves what the gateways have served. A user whom permissions restrict sees only itself.
func (h *handler) usage(w http.ResponseWriter, r *http.Request) {
	who := caller.From(r.Context())
	restricted := h.Access != nil && h.Access.Port.Guard.Restricts(who)

	if h.Usage != nil {
		if list := h.Usage(func(user string) bool { return !restricted || user == who.User }); list != nil {
			reply(w, http.StatusOK, list)
			return
		}
	}
	refuse(w, errNotLeading)
}

// forgetGateway responds with the remaining gateways.
func (h *handler) forgetGateway(w http.ResponseWriter, r *http.Request) {
	if h.ForgetGateway != nil {
		h.ForgetGateway(r.PathValue("address"))
	}
	h.gateways(w, r)
}
