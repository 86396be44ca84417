package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

const jsonType = "application/json; charset=utf-8"

var errNotLeading = errors.New(phrase.NotLeader)

// reply responds with v as JSON. An admin.Error also gets the header with its code.
func reply(w http.ResponseWriter, status int, v any) {
	if rejection, ok := v.(admin.Error); ok {
		rejection.StatusCode = status
		w.Header().Set(errcode.Header, rejection.Code())
	}
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(status)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // fails only if the client has disconnected
}

// replyCompact responds with JSON that is not indented, for long answers that the console polls.
func replyCompact(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", jsonType)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

// fail responds with err and the status of its code.
func fail(w http.ResponseWriter, err error) {
	body := admin.Error{Message: err.Error()}
	if rejection, ok := errors.AsType[*standby.Rejection](err); ok {
		body.Reason = rejection.Reason
	}
	reply(w, errcode.HTTPStatus(err), body)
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
		fail(w, err)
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

func (e *bad) Code() string { return errcode.InvalidRequest }

// absent means that the requested object does not exist.
type absent struct{ what string }

func (e *absent) Error() string { return e.what + ": not found" }

func (e *absent) Code() string { return errcode.NotFound }

func badRequest(format string, args ...any) error { return &bad{fmt.Sprintf(format, args...)} }
