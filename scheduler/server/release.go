package server

import (
	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// releaseField of a list of members holds the release of the member that made the list. It is not
// stored, so it cannot outlive a downgrade. Earlier releases send none.
const releaseField protowire.Number = 50_039

func releaseFields(release string) []byte {
	return protowire.AppendString(protowire.AppendTag(nil, releaseField, protowire.BytesType), release)
}

// releaseOf returns the release of the member that made a list, or "" if it is unknown.
func releaseOf(list *pdpb.GetMembersResponse) string {
	if list == nil {
		return ""
	}
	_, release, _ := unknown.Find(list.XXX_unrecognized, releaseField)
	return string(release)
}
