package api

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// labels lists the distinct labels of the stores that are not removed.
func (h *handler) labels(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		shown, seen := []*metapb.StoreLabel{}, make(map[[2]string]bool)
		for _, s := range c.Stores() {
			for _, l := range s.Meta.Labels {
				if pair := [2]string{l.Key, l.Value}; !s.Removed() && !seen[pair] {
					shown, seen[pair] = append(shown, l), true
				}
			}
		}
		return shown, nil
	})
}

// storesByLabel lists the stores with a label that matches ?name= and ?value=. As in PD, both are
// regular expressions that ignore case.
func (h *handler) storesByLabel(w http.ResponseWriter, r *http.Request) {
	var patterns []*regexp.Regexp
	for _, part := range []string{"name", "value"} {
		p, err := regexp.Compile("(?i)" + r.URL.Query().Get(part))
		if err != nil {
			reply(w, http.StatusBadRequest, admin.Error{Message: part + ": " + err.Error()})
			return
		}
		patterns = append(patterns, p)
	}
	h.listStores(w, r, func(_ *admin.Store, m *metapb.Store) bool {
		return m.State != metapb.StoreState_Tombstone && slices.ContainsFunc(m.Labels, func(l *metapb.StoreLabel) bool {
			return patterns[0].MatchString(l.Key) && patterns[1].MatchString(l.Value)
		})
	})
}

// setLabels gives a store labels. With ?force=true it deletes all others.
func (h *handler) setLabels(w http.ResponseWriter, r *http.Request) {
	h.withStore(w, r, func(c *cluster.Cluster, id uint64) error {
		var values map[string]string
		if err := readBody(r, `{"key": "value"}`, &values); err != nil {
			return err
		}
		var labels []*metapb.StoreLabel
		for _, key := range slices.Sorted(maps.Keys(values)) {
			labels = append(labels, &metapb.StoreLabel{Key: key, Value: values[key]})
		}
		return c.SetLabels(r.Context(), id, labels, r.URL.Query().Get("force") == "true")
	})
}

func (h *handler) deleteLabel(w http.ResponseWriter, r *http.Request) {
	h.withStore(w, r, func(c *cluster.Cluster, id uint64) error {
		var key string
		if err := readBody(r, `"key"`, &key); err != nil {
			return err
		}
		if s := c.View().Store(id); s != nil && s.Label(key) == "" {
			return &absent{fmt.Sprintf("label %q of store %d", key, id)}
		}
		return c.SetLabels(r.Context(), id, []*metapb.StoreLabel{{Key: key}}, false)
	})
}
