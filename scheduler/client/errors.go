package client

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// NotBootstrapped means that the cluster has no first region yet, or a recovered one waits
// for a store.
type NotBootstrapped struct{ Why string }

func (e *NotBootstrapped) Error() string { return "scheduler: " + e.Why }

// AlreadyBootstrapped means that the cluster has its first region.
type AlreadyBootstrapped struct{}

func (*AlreadyBootstrapped) Error() string { return "scheduler: cluster is already bootstrapped" }

// ClusterMismatch means that the endpoint belongs to another cluster.
type ClusterMismatch struct {
	Found uint64 // that cluster's id; 0 if unknown
	Why   string
}

func (e *ClusterMismatch) Error() string { return "scheduler: " + e.Why }

// Code returns "cluster_mismatch".
func (e *ClusterMismatch) Code() string { return errcode.ClusterMismatch }

// StoreRemoved means that the store was removed permanently.
type StoreRemoved struct{ Why string }

func (e *StoreRemoved) Error() string { return "scheduler: " + e.Why }

// StoreNotFound means that no store has this id.
type StoreNotFound struct{ Store uint64 }

func (e *StoreNotFound) Error() string { return fmt.Sprintf("scheduler: store %d: not found", e.Store) }

// Refused means that the scheduler rejected the request. Retrying does not help.
type Refused struct {
	Type pdpb.ErrorType
	Why  string
}

func (e *Refused) Error() string { return "scheduler: refused: " + e.Why }

// Code returns "not_a_scheduler" if the server lacks PD's service, "permission_denied" if the caller
// lacks a right or its certificate is revoked, and "rejected" otherwise.
func (e *Refused) Code() string {
	if r := keyspace.ParseRefusal(e.Why); r != nil && r.Reason == keyspace.Denied {
		return errcode.PermissionDenied
	}
	return errcode.FromSchedulerText(e.Why)
}

// Unavailable means that no leader responded in time. Cause is the error of the last
// attempt. End is the reason the retries stopped: the caller's context, the time limit or
// Close. It is nil if FailFast stopped them.
type Unavailable struct {
	Endpoints  []string
	Cause, End error
}

func (e *Unavailable) Error() string {
	if isHandshake(e.Cause) { // which names the endpoint
		return "scheduler " + e.Cause.Error()
	}
	return fmt.Sprintf("scheduler %s: %s%v", strings.Join(e.Endpoints, ","), phrase.Unavailable, e.Cause)
}

// Code returns "scheduler_unreachable".
func (e *Unavailable) Code() string { return errcode.SchedulerUnreachable }

func (e *Unavailable) Unwrap() []error {
	if e.End == nil {
		return []error{e.Cause}
	}
	return []error{e.Cause, e.End}
}

// headerError returns the typed error for a response header, or nil.
func headerError(h *pdpb.ResponseHeader) error {
	e := h.GetError()
	switch e.GetType() {
	case pdpb.ErrorType_OK:
		return nil
	case pdpb.ErrorType_NOT_BOOTSTRAPPED:
		return &NotBootstrapped{Why: e.Message}
	case pdpb.ErrorType_ALREADY_BOOTSTRAPPED:
		return &AlreadyBootstrapped{}
	case pdpb.ErrorType_STORE_TOMBSTONE:
		return &StoreRemoved{Why: e.Message}
	}
	return &Refused{Type: e.Type, Why: e.Message}
}

// callError returns the typed error for err and reports whether a retry may help.
func callError(err error) (typed error, retry bool) {
	if isMismatch(err) {
		return err, false
	}
	s, _ := status.FromError(err)
	switch s.Code() {
	case codes.OK:
		return nil, false
	case codes.FailedPrecondition:
		return &ClusterMismatch{Why: s.Message()}, false
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented, codes.ResourceExhausted:
		return &Refused{Type: pdpb.ErrorType_UNKNOWN, Why: s.Message()}, false
	}
	return err, true
}
