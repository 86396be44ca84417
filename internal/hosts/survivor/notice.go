package survivor

import (
	"encoding/json"
	"slices"

	"google.golang.org/grpc/metadata"
)

// Header is the key of a notice in the metadata of GetMembers. Unlike a field of the response,
// metadata also arrives with the error of a scheduler that knows no leader.
const Header = "flotilla-lost-bin"

// maxListed limits each list of a notice.
const maxListed = 64

// Notice names the servers that a cluster has declared lost.
type Notice struct {
	Cluster uint64 `json:"cluster,string"`

	// Generation grows with each recovery of the schedulers. A host that joins again under its old
	// name gets the new generation with the database, which tells it apart from its old directory.
	Generation uint64 `json:"generation,omitempty"`

	Members []string `json:"members,omitempty"`
	Stores  []uint64 `json:"stores,omitempty"`
}

// Excludes reports whether a member is lost, given its name and its own notice.
func (n Notice) Excludes(name string, own Notice) bool {
	return n.Cluster == own.Cluster && n.Generation > own.Generation && slices.Contains(n.Members, name)
}

// Empty reports whether the cluster has never been recovered.
func (n Notice) Empty() bool { return n.Generation == 0 && len(n.Stores) == 0 }

// Encode returns the notice as JSON, with only the last elements of long lists.
func (n Notice) Encode() string {
	n.Members, n.Stores = newest(n.Members), newest(n.Stores)
	text, _ := json.Marshal(n) // no field can fail
	return string(text)
}

// NoticeIn returns the notice in metadata, or an empty one.
func NoticeIn(md metadata.MD) (n Notice) {
	if values := md.Get(Header); len(values) == 0 || json.Unmarshal([]byte(values[0]), &n) != nil {
		return Notice{}
	}
	return n
}

func newest[T any](list []T) []T { return list[max(0, len(list)-maxListed):] }
