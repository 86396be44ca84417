package keyspace

import (
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// Reason is the text with which a Refusal begins. TiKV's protocol has no field for it, so clients
// recognize the text, and it never changes.
type Reason string

// The reasons.
const (
	Denied        Reason = "permission denied"
	NotFound      Reason = "keyspace not found"
	NotEnabled    Reason = "keyspace is not enabled"
	OverQuota     Reason = "keyspace is full"
	WrongKeyspace Reason = "wrong keyspace"
	WrongKind     Reason = "wrong kind of keys"
	Restoring     Reason = "restore in progress"
	Unclaimed     Reason = "range is not claimed"
)

// AwaitsCatalog is in the region error of a store whose catalog is missing or too old for a request.
// Clients recognize the text, and read from another replica.
const AwaitsCatalog = "the store waits for the scheduler's catalog of keyspaces and rights"

// ForeignHold is in the refusal to change another user's hold. Backups recognize the text.
const ForeignHold = "belongs to another user"

// Cause names a refusal on which a client acts. A store sends the number beside the text, so the
// numbers never change.
type Cause uint64

// The causes. Any other refusal has the zero Cause.
const (
	CauseTransactionalCluster  Cause = 1 // a raw request has reached a transactional cluster
	CauseTransactionalKeyspace Cause = 2 // a raw request has reached a transactional keyspace
	CauseNotServing            Cause = 3 // the cluster serves no application
)

// CauseOf returns the cause of a refusal that has arrived only as text: from a store of 0.6.0, or
// as a status of gRPC.
func CauseOf(text string) Cause {
	switch {
	case strings.Contains(text, phrase.TransactionalCluster):
		return CauseTransactionalCluster
	case strings.Contains(text, phrase.TransactionalKeyspace):
		return CauseTransactionalKeyspace
	case strings.HasPrefix(text, string(NotEnabled)+": "+phrase.ThisCluster):
		return CauseNotServing
	}
	return 0
}

// NotServing returns a *Refusal with the code errcode.NotServing. The text continues "this cluster".
//
// The refusal has no Reason of its own, because clients that do not know a reason cannot tell that
// their request had no effect.
func NotServing(format string, args ...any) error {
	return &Refusal{Reason: NotEnabled, Detail: phrase.ThisCluster + fmt.Sprintf(format, args...), Cause: CauseNotServing}
}

// Refusal is the error of a request that the catalog or a restore's claim does not allow. The
// request had no effect, and repeating it at once does not help. The text contains no keys.
type Refusal struct {
	Reason Reason
	Detail string
	Cause  Cause
}

// Errorf returns a *Refusal.
func (r Reason) Errorf(format string, args ...any) error {
	return &Refusal{Reason: r, Detail: fmt.Sprintf(format, args...)}
}

func (e *Refusal) Error() string { return string(e.Reason) + ": " + e.Detail }

// Code returns the error's code in package errcode.
func (e *Refusal) Code() string {
	switch {
	case e.Reason == Denied:
		return errcode.PermissionDenied
	case e.Reason == WrongKind:
		return errcode.WrongDataKind
	case e.Cause == CauseNotServing:
		return errcode.NotServing
	}
	return errcode.FailedPrecondition
}

// ParseRefusal returns the refusal that has the given text, or nil.
func ParseRefusal(text string) *Refusal {
	for _, r := range []Reason{Denied, NotFound, NotEnabled, OverQuota, WrongKeyspace, WrongKind, Restoring, Unclaimed} {
		if detail, is := strings.CutPrefix(text, string(r)+": "); is {
			return &Refusal{Reason: r, Detail: detail, Cause: CauseOf(text)}
		}
	}
	return nil
}
