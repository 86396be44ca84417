package core

import (
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
)

// Failure is an error as the transports report it.
type Failure struct {
	Code    string // of package errcode
	Message string
	HTTP    int
	GRPC    codes.Code
}

// refusal is an error whose status is more specific than its code.
type refusal struct{ Failure }

func (e *refusal) Error() string { return e.Message }

// Invalid returns the error for a malformed request.
func Invalid(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}

// TooLarge returns the error for a request that exceeds a limit.
func TooLarge(format string, args ...any) error {
	return &refusal{Failure{errcode.InvalidRequest, fmt.Sprintf(format, args...), http.StatusRequestEntityTooLarge, codes.InvalidArgument}}
}

func conditionFailed(why string) error {
	return &refusal{Failure{errcode.FailedPrecondition, "the condition does not hold: " + why, http.StatusPreconditionFailed, codes.FailedPrecondition}}
}

func unavailable(format string, args ...any) error {
	return errcode.New(errcode.Unavailable, fmt.Sprintf(format, args...))
}

var (
	errNotFound = errcode.New(errcode.NotFound, "the key does not exist")
	errStopping = unavailable("the gateway is stopping: connect again")
)

// statuses has the codes that the gateway reports. The status of an unknown outcome is not one after
// which proxies repeat a request by default.
var statuses = map[string]struct {
	http int
	grpc codes.Code
}{
	errcode.InvalidRequest:     {http.StatusBadRequest, codes.InvalidArgument},
	errcode.Rejected:           {http.StatusBadRequest, codes.InvalidArgument},
	errcode.PermissionDenied:   {http.StatusForbidden, codes.PermissionDenied},
	errcode.NotFound:           {http.StatusNotFound, codes.NotFound},
	errcode.NoRoute:            {http.StatusNotFound, codes.Unimplemented},
	errcode.FailedPrecondition: {http.StatusConflict, codes.FailedPrecondition},
	errcode.WrongDataKind:      {http.StatusConflict, codes.FailedPrecondition},
	errcode.ClusterMismatch:    {http.StatusConflict, codes.FailedPrecondition},
	errcode.TooOld:             {http.StatusGone, codes.OutOfRange},
	errcode.OutcomeUnknown:     {http.StatusInternalServerError, codes.Unknown},
	errcode.NotServing:         {http.StatusServiceUnavailable, codes.Unavailable},
	errcode.Unavailable:        {http.StatusServiceUnavailable, codes.Unavailable},
	errcode.Timeout:            {http.StatusServiceUnavailable, codes.DeadlineExceeded},
	errcode.Canceled:           {http.StatusServiceUnavailable, codes.Canceled},
}

// Describe classifies an error. The gateway's own trouble with the cluster, such as a rejected
// certificate, is "unavailable" to the caller.
func Describe(err error) Failure {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.Failure
	}
	entry, _ := errcode.Of(err)
	code, message := entry.Code, err.Error()
	if client.IsOutcomeUnknown(err) { // whatever code its cause has
		code, message = errcode.OutcomeUnknown, message+"; the write may have taken effect, or may still do so"
	} else if _, ok := statuses[code]; !ok || errors.Is(err, client.ErrClosed) {
		code = errcode.Unavailable
	}
	return Failure{Code: code, Message: message, HTTP: statuses[code].http, GRPC: statuses[code].grpc}
}
