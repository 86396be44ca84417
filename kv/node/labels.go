package node

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/complaint"
)

// The labels that a scheduler accepts.
var (
	labelKey   = regexp.MustCompile(`^[A-Za-z0-9$]([-A-Za-z0-9_./]{0,126}[A-Za-z0-9])?$`)
	labelValue = regexp.MustCompile(`^[-A-Za-z0-9_./]{0,256}$`)
)

// labels returns the store's labels in the order of their keys.
func (c *ServerConfig) labels() (labels []*metapb.StoreLabel) {
	for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
		labels = append(labels, &metapb.StoreLabel{Key: key, Value: c.Labels[key]})
	}
	return labels
}

func (c *ServerConfig) checkLabels(bad *complaint.List) {
	const key = "server.labels"
	spelled := map[string]string{}
	for _, l := range c.labels() {
		name := strings.ToLower(l.Key)
		switch {
		case !labelKey.MatchString(l.Key):
			bad.Add(key, "%q is not a label's name: use up to 128 letters, digits and -_./, with a letter or digit at each end", l.Key)
		case !labelValue.MatchString(l.Value):
			bad.Add(key, "%s: %q is not a label's value: use up to 256 letters, digits and -_./", l.Key, l.Value)
		case name == "engine":
			bad.Add(key, "%q is reserved: clients take a store with this label for another kind of server", l.Key)
		case spelled[name] != "":
			bad.Add(key, "%q and %q are the same label: keep one", spelled[name], l.Key)
		}
		spelled[name] = l.Key
	}
}
