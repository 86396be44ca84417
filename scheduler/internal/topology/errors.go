package topology

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
)

var (
	// ErrEnded means that the feed's term is over.
	ErrEnded = errors.New(phrase.NotLeader)

	// ErrTooManyWatchers means that the feed has MaxWatchers watchers.
	ErrTooManyWatchers = fmt.Errorf("the scheduler has %d watchers of the topology, which is its limit: try again later", MaxWatchers)
)

// unknownKind is the error for the name or number of a kind that this release does not have.
type unknownKind string

func (e unknownKind) Error() string {
	return fmt.Sprintf("kind %.40q is not one of store, region, operator, settings, plan", string(e))
}

// Code returns "invalid_request".
func (unknownKind) Code() string { return errcode.InvalidRequest }
