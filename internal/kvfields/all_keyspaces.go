package kvfields

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// MarkAllKeyspaces makes a request of a job that covers the whole cluster, such as a backup or the
// ending of old locks. A store hides nothing from it: it serves a transactional V1 request in the
// ranges of API V2 too, and refuses what the caller may not read instead of answering that it is
// empty. For a caller who has every right, it also ignores the states and quotas of keyspaces.
func MarkAllKeyspaces(c *kvrpcpb.Context) {
	c.XXX_unrecognized = appendNumber(c.XXX_unrecognized, allKeyspacesField, 1)
}

// AllKeyspaces reports whether a request has the mark.
func AllKeyspaces(c *kvrpcpb.Context) bool {
	if c == nil {
		return false
	}
	mark, _, _ := unknown.Find(c.XXX_unrecognized, allKeyspacesField)
	return mark != 0
}
