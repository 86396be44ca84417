package replica

import (
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Place returns a store's values of some labels in lower case, as in "zone=a,rack=1". It returns ""
// if the store is nil or lacks one of them.
func Place(s *cluster.Store, labels []string) string {
	var parts []string
	for _, key := range labels {
		if s == nil || s.Label(key) == "" {
			return ""
		}
		parts = append(parts, key+"="+s.Label(key))
	}
	return strings.ToLower(strings.Join(parts, ","))
}
