package apply

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// Describe returns a short description of an entry, without user data.
func Describe(e *eraftpb.Entry) string {
	if e.EntryType != eraftpb.EntryType_EntryNormal {
		_, cmd, err := decodeConfChange(e)
		if err != nil {
			return "change of members, unreadable"
		}
		var changes []string
		for _, c := range MemberChanges(cmd.request) {
			changes = append(changes, fmt.Sprintf("%v %d on store %d", c.GetChangeType(), c.GetPeer().GetId(), c.GetPeer().GetStoreId()))
		}
		if len(changes) == 0 {
			return "end of a change of members"
		}
		return "change of members: " + strings.Join(changes, ", ")
	}
	if len(e.Data) == 0 {
		return "empty, of a new leader"
	}
	entry, err := decodeEntry(e.Data)
	switch {
	case err != nil:
		return "unreadable"
	case entry.admin != nil:
		return entry.admin.request.GetCmdType().String()
	default:
		return fmt.Sprintf("writes, %d operations", entry.ops)
	}
}
