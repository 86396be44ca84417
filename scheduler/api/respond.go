package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

const jsonType = "application/json; charset=utf-8"

var errNotLeading = errors.New("not leader")

func reply(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(code)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // fails only if the client has disconnected
}

func refuse(w http.ResponseWriter, err error) {
	reply(w, http.StatusServiceUnavailable, admin.Error{Message: err.Error()})
}

// withCluster responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withCluster(w http.ResponseWriter, do func(*cluster.Cluster) (any, error)) {
	c := h.Cluster()
	if c == nil {
		refuse(w, errNotLeading)
		return
	}
	answer(w, do, c)
}

// withCoordinator responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withCoordinator(w http.ResponseWriter, do func(*coordinator.Coordinator) (any, error)) {
	c := h.Coordinator()
	if c == nil {
		refuse(w, errNotLeading)
		return
	}
	answer(w, do, c)
}

// withBoth is withCluster and withCoordinator in one.
func (h *handler) withBoth(w http.ResponseWriter, do func(*cluster.Cluster, *coordinator.Coordinator) (any, error)) {
	h.withCoordinator(w, func(coord *coordinator.Coordinator) (any, error) {
		if c := h.Cluster(); c != nil {
			return do(c, coord)
		}
		return nil, errNotLeading
	})
}

func answer[C any](w http.ResponseWriter, do func(C) (any, error), c C) {
	shown, err := do(c)
	if err != nil {
		reply(w, statusOf(err), admin.Error{Message: err.Error()})
		return
	}
	if list, ok := shown.(regionList); ok {
		list.write(w)
		return
	}
	reply(w, http.StatusOK, shown)
}

// bad is a malformed request.
type bad struct{ why string }

func (e *bad) Error() string { return e.why }

// absent means that the requested object does not exist.
type absent struct{ what string }

func (e *absent) Error() string { return e.what + ": not found" }

func badRequest(format string, args ...any) error { return &bad{fmt.Sprintf(format, args...)} }

// statusOf returns the HTTP status for an error.
func statusOf(err error) int {
	var (
		unread     *bad
		nothing    *absent
		noRegion   *coordinator.RegionNotFound
		noOperator *operator.NotFound
		noStore    *cluster.StoreNotFound
		impossible *operator.Impossible
		busy       *operator.Busy
		limited    *operator.Limited
		notFit     *placement.NotFit
		badStore   *cluster.BadStore
		badRegion  *cluster.BadRegion
		removed    *cluster.StoreRemoved
		refused    *recovery.Refused
		invalid    *settings.Invalid
		notSafe    *safepoint.Refused
	)
	switch {
	case errors.As(err, &unread), errors.As(err, &badRegion), errors.As(err, &invalid),
		errors.As(err, &notSafe) && notSafe.Cause == safepoint.Invalid:
		return http.StatusBadRequest
	case errors.As(err, &noRegion), errors.As(err, &noOperator), errors.As(err, &noStore), errors.As(err, &nothing):
		return http.StatusNotFound
	case errors.As(err, &impossible), errors.As(err, &busy), errors.As(err, &limited), errors.As(err, &notFit),
		errors.As(err, &badStore), errors.As(err, &removed), errors.As(err, &refused), notSafe != nil:
		return http.StatusConflict
	}
	return http.StatusServiceUnavailable
}
