package watch

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/request"
)

// Package client exports these errors.
var (
	ErrOtherCluster   = errcode.New(errcode.FailedPrecondition, "the position belongs to another cluster")
	ErrFuturePosition = errcode.New(errcode.InvalidRequest, "the position is in the future")
	ErrCannotWatch    = errcode.New(errcode.FailedPrecondition, "the cluster cannot serve this watch")
)

// Refused is the reason of a client.Refused.
type Refused string

func (r Refused) Error() string { return string(r) }

// Unavailable means that no store has begun to serve the watch within the budget.
type Unavailable struct {
	Took  time.Duration
	Cause error
}

func (u *Unavailable) Error() string { return u.Cause.Error() }

const beginAgain = "begin again with the current contents"

// tooOld takes the words that follow "the GC safe point", with a leading space.
func tooOld(safePoint string) error {
	return Refused("the position " + request.TooOldText + safePoint + ", so changes after it may be gone; " + beginAgain)
}

func otherCluster(id uint64) error {
	return fmt.Errorf("watch: %w, with the id %d; connect to that cluster, or %s", ErrOtherCluster, id, beginAgain)
}

// final returns the error with which a stream's error ends the watch, or nil if another stream may
// succeed.
func (c *Config) final(store uint64, err error) error {
	st := status.Convert(err)
	text := st.Message()
	known := keyspace.ParseRefusal(text) != nil || errcode.FromStoreText(text) == errcode.WrongDataKind
	switch st.Code() {
	case codes.OutOfRange:
		return tooOld(" or the cluster's promotion")
	case codes.Unimplemented:
		return fmt.Errorf("watch: %w: store %d runs TiKV or a release without watches; upgrade all members", ErrCannotWatch, store)
	case codes.InvalidArgument:
		return Refused(text)
	case codes.PermissionDenied, codes.Unauthenticated:
		if !known {
			text = keyspace.Denied.Errorf("%s", text).Error()
		}
		return Refused(text)
	case codes.FailedPrecondition:
		switch {
		case known:
			return Refused(text)
		case !strings.Contains(text, phrase.OtherCluster):
			return fmt.Errorf("watch: %w: %s", ErrCannotWatch, text)
		case c.ClusterID == 0 && c.AfterCluster != 0: // otherwise the store's address is outdated
			return otherCluster(c.AfterCluster)
		}
	}
	return nil
}
