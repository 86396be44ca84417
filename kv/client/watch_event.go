package client

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
)

// EventKind says what an [Event] reports.
type EventKind string

const (
	// EventPut reports that Key has got Value.
	EventPut EventKind = "put"
	// EventDelete reports that Key was deleted. It need not have existed.
	EventDelete EventKind = "delete"
	// EventReset tells the caller to forget the keys in [From, To). Their contents at the time At
	// follow at once, as puts. A large range is reset in several parts.
	EventReset EventKind = "reset"
	// EventCommit follows the last change of a transaction, if Watch.Transactions is set.
	EventCommit EventKind = "commit"
	// EventResolved reports that all changes up to Position have been delivered.
	EventResolved EventKind = "resolved"
)

// Event is one step of a watch. The caller may keep and change its slices.
type Event struct {
	Kind EventKind

	Key, Value    []byte
	Start, Commit Timestamp // of the transaction, which Start identifies; zero for raw keys
	Expires       time.Time // of the value, or zero; only a transactional key then gets EventDelete
	Contents      bool      // the put is not a change, but belongs to the preceding reset

	From, To  []byte    // of a reset; an empty To means no upper bound
	At        Timestamp // of a reset; zero for raw keys
	DeletedAt Timestamp // the latest time of the range deletions or losses that caused a reset, or zero

	Position Position // of EventResolved
}

func eventOf(in *scope.Keys, from changes.Event, cluster uint64, keyspace uint32) Event {
	c := from.Change
	e := Event{Kind: EventKind(from.Kind), Key: in.Strip(c.GetKey()), Start: Timestamp(c.GetStart()), Commit: Timestamp(c.GetCommit())}
	switch e.Kind {
	case EventPut:
		if e.Value, e.Contents = present(c.Value), from.Contents; c.Expires != 0 {
			e.Expires = time.UnixMilli(int64(c.Expires))
		}
	case EventReset:
		e.From, e.To = in.StripRange(from.Reset.Start, from.Reset.End)
		e.At, e.DeletedAt = Timestamp(from.Reset.After), Timestamp(from.Reset.DeletedAt)
	case EventResolved:
		e.Position = Position{Cluster: cluster, Time: Timestamp(from.Resolved), Keyspace: keyspace}
	}
	return e
}

// Position is a point in the history of one cluster, after which a watch can resume. Its text is
// CLUSTER:TIMESTAMP, followed by ":k" and Keyspace unless that is zero.
type Position struct {
	Cluster uint64 // the cluster's id; zero accepts any cluster
	Time    Timestamp

	// Keyspace is the id of the watch's keyspace, or zero. It distinguishes keyspaces that have had
	// the same name.
	Keyspace uint32
}

// ParsePosition is the inverse of [Position.String]. It ignores surrounding white space.
func ParsePosition(text string) (Position, error) {
	first, second, _ := strings.Cut(strings.TrimSpace(text), ":")
	second, third, inKeyspace := strings.Cut(second, ":k")
	if !inKeyspace {
		third = "0"
	}

	cluster, errCluster := strconv.ParseUint(first, 10, 64)
	at, errTime := strconv.ParseUint(second, 10, 64)
	keyspace, errKeyspace := strconv.ParseUint(third, 10, 32)
	if errCluster != nil || errTime != nil || errKeyspace != nil {
		return Position{}, errcode.New(errcode.InvalidRequest, fmt.Sprintf("%.60q is not a position; give CLUSTER:TIMESTAMP, as a watch reports it", text))
	}
	return Position{Cluster: cluster, Time: Timestamp(at), Keyspace: uint32(keyspace)}, nil
}

func (p Position) String() string {
	if p.Keyspace == 0 {
		return fmt.Sprintf("%d:%d", p.Cluster, p.Time)
	}
	return fmt.Sprintf("%d:%d:k%d", p.Cluster, p.Time, p.Keyspace)
}

// MarshalText implements [encoding.TextMarshaler].
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (p *Position) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePosition(string(text))
	return err
}
