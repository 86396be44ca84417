package cluster

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Errors about the bootstrap state.
var (
	ErrNotBootstrapped     = errors.New("cluster is not bootstrapped")
	ErrAlreadyBootstrapped = errors.New("cluster is already bootstrapped")
)

// StoreNotFound means that no store has this id. Clients match its text and conclude that
// the store was removed permanently.
type StoreNotFound struct{ Store uint64 }

func (e *StoreNotFound) Error() string { return phrase.UnknownStore(e.Store) }

// Code returns "not_found".
func (e *StoreNotFound) Code() string { return errcode.NotFound }

// NotRegistered means that the store has not registered since the scheduler was recovered.
// Clients must not treat it as removed.
type NotRegistered struct{ Store uint64 }

func (e *NotRegistered) Error() string {
	return fmt.Sprintf("store %d: has not registered since the scheduler was recovered, its address is not known", e.Store)
}

// StoreRemoved means that the store was removed permanently.
type StoreRemoved struct{ Store uint64 }

func (e *StoreRemoved) Error() string { return fmt.Sprintf("store %d: is removed", e.Store) }

// Code returns "failed_precondition".
func (e *StoreRemoved) Code() string { return errcode.FailedPrecondition }

// BadStore means that a request about a store is invalid. Store is 0 if the request has no id.
type BadStore struct {
	Store uint64
	Why   string
}

func (e *BadStore) Error() string { return about("store", e.Store) + e.Why }

// Code returns "failed_precondition".
func (e *BadStore) Code() string { return errcode.FailedPrecondition }

// BadKind means that the requested kind of data is neither raw nor transactional.
type BadKind struct{ Kind kind.Kind }

func (e *BadKind) Error() string {
	return fmt.Sprintf("%q is not a kind of data: ask for %q or %q", e.Kind, kind.Raw, kind.Transactional)
}

// BadRegion means that a request about a region is invalid. Region is 0 if the request has no id.
type BadRegion struct {
	Region uint64
	Why    string
}

func (e *BadRegion) Error() string { return about("region", e.Region) + e.Why }

// Code returns "invalid_request".
func (e *BadRegion) Code() string { return errcode.InvalidRequest }

// about returns the prefix of a message, omitting an id of 0.
func about(what string, id uint64) string {
	if id == 0 {
		return what + ": "
	}
	return fmt.Sprintf("%s %d: ", what, id)
}

// StaleRegion means that the report is older than the model. Stores match its text.
type StaleRegion struct {
	Region uint64
	Why    string
}

func (e *StaleRegion) Error() string {
	return fmt.Sprintf("region %d: %s: %s", e.Region, phrase.StaleRegion, e.Why)
}
