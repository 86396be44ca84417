package api

import "net/http"

// findings serves the list of findings.
func (h *handler) findings(w http.ResponseWriter, r *http.Request) {
	if h.Findings != nil {
		if list := h.Findings(r.Context()); list != nil {
			reply(w, http.StatusOK, list)
			return
		}
	}
	refuse(w, errNotLeading)
}
