package server

import (
	"encoding/json"
	"io"
	"net/http"
	"strconv"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// discard gives up the replica of the region that the path names.
func discard(o StatusOptions) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			refuse(w, http.StatusBadRequest, "the path names no region")
			return
		}
		if err := o.Discard(r.Context(), id); err != nil {
			refuse(w, http.StatusConflict, err.Error())
			return
		}
		_, _ = io.WriteString(w, "{}\n") // the caller has gone
	}
}

// refuse answers as the scheduler's API does.
func refuse(w http.ResponseWriter, code int, why string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(errcode.Header, errcode.FromHTTPStatus(code))
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": why}) // the caller has gone
}
