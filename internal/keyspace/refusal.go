package keyspace

import (
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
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

// ofCluster begins the detail of a refusal by a cluster that does not serve. Such a refusal has no reason
// of its own, because clients that do not know a reason cannot tell that their request had no effect.
const ofCluster = "this cluster "

// NotServing returns a *Refusal with the code errcode.NotServing. The text continues "this cluster".
func NotServing(format string, args ...any) error {
	return NotEnabled.Errorf(ofCluster+format, args...)
}

// Refusal is the error of a request that the catalog or a restore's claim does not allow. The
// request had no effect, and repeating it at once does not help. The text contains no keys.
type Refusal struct {
	Reason Reason
	Detail string
}

// Errorf returns a *Refusal.
func (r Reason) Errorf(format string, args ...any) error {
	return &Refusal{r, fmt.Sprintf(format, args...)}
}

func (e *Refusal) Error() string { return string(e.Reason) + ": " + e.Detail }

// Code returns the error's code in package errcode.
func (e *Refusal) Code() string {
	switch {
	case e.Reason == Denied:
		return errcode.PermissionDenied
	case e.Reason == WrongKind:
		return errcode.WrongDataKind
	case e.Reason == NotEnabled && strings.HasPrefix(e.Detail, ofCluster):
		return errcode.NotServing
	}
	return errcode.FailedPrecondition
}

// ParseRefusal returns the refusal that has the given text, or nil.
func ParseRefusal(text string) *Refusal {
	for _, r := range []Reason{Denied, NotFound, NotEnabled, OverQuota, WrongKeyspace, WrongKind, Restoring, Unclaimed} {
		if detail, is := strings.CutPrefix(text, string(r)+": "); is {
			return &Refusal{r, detail}
		}
	}
	return nil
}
