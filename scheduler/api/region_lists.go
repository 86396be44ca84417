package api

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// defaultLimit is the length of a list whose request has no ?limit=, as in PD.
const defaultLimit = 16

// regionList is an admin.Regions that is encoded region by region, because it may hold a million.
type regionList struct {
	cluster *cluster.Cluster
	mask    *keyspace.Mask
	count   int
	regions []*cluster.Region
}

func (h *handler) listOf(r *http.Request, c *cluster.Cluster, regions []*cluster.Region) regionList {
	return regionList{c, h.mask(r), len(regions), regions}
}

func (l regionList) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", jsonType)
	out := bufio.NewWriterSize(w, 64<<10)
	fmt.Fprintf(out, "{\n  \"count\": %d,\n  \"regions\": [", l.count)
	separator := ""
	for _, r := range l.regions {
		text, _ := json.MarshalIndent(showRegion(l.cluster, l.mask, r), "    ", "  ") // numbers and strings
		if _, err := fmt.Fprintf(out, "%s\n    %s", separator, text); err != nil {
			return // the client has disconnected
		}
		separator = ","
	}
	fmt.Fprint(out, "\n  ]\n}\n")
	_ = out.Flush() // fails only if the client has disconnected
}

// regions lists all regions in key order, or a page of ?limit= regions that starts at ?key=<hex>.
func (h *handler) regions(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		query := r.URL.Query()
		if !query.Has("key") && !query.Has("limit") {
			return h.listOf(r, c, c.View().Scan(nil, nil, 0)), nil
		}
		from, err := hexKeys(query.Get("key"))
		if err != nil {
			return nil, badRequest("key is not hexadecimal")
		}
		limit, err := queryNumber(r, "limit", defaultLimit)
		if err != nil || limit < 1 {
			return nil, badRequest("limit is not a positive number")
		}
		mask := h.mask(r)
		start, _ := mask.Widen(from[0], nil)
		return regionList{c, mask, c.RegionCount(), c.View().Scan(start, nil, min(limit, admin.MaxRegions))}, nil
	})
}

func (h *handler) regionCount(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) { return regionList{count: c.RegionCount()}, nil })
}

// regionsInRange lists up to ?limit= regions from ?key= to ?end_key=. A limit below 1 means all.
func (h *handler) regionsInRange(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		keys, err := queryKeys(r, "key", "end_key")
		if err != nil {
			return nil, err
		}
		limit, err := queryNumber(r, "limit", defaultLimit)
		if err != nil {
			return nil, err
		}
		return h.listOf(r, c, h.scan(r, c, keys[0], keys[1], max(limit, 0))), nil
	})
}

// regionsOfStore lists the regions that have a replica on a store.
func (h *handler) regionsOfStore(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		v := c.View()
		if v.Store(id) == nil {
			return nil, &cluster.StoreNotFound{Store: id}
		}
		return h.listOf(r, c, slices.SortedFunc(v.RegionsOn(id), func(a, b *cluster.Region) int { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) })), nil
	})
}

// regionMeasures holds the measures by which regions are ranked, under PD's names.
var regionMeasures = map[string]func(*cluster.Region) uint64{
	"writeflow": func(r *cluster.Region) uint64 { return r.Flow.BytesWritten },
	"readflow":  func(r *cluster.Region) uint64 { return r.Flow.BytesRead },
	"confver":   func(r *cluster.Region) uint64 { return r.Meta.RegionEpoch.ConfVer },
	"version":   func(r *cluster.Region) uint64 { return r.Meta.RegionEpoch.Version },
	"size":      func(r *cluster.Region) uint64 { return mib(r.ApproximateSize) },
	"keys":      keysIn,
}

func keysIn(r *cluster.Region) uint64 {
	_, keys := r.Contents()
	return keys
}

// topRegions lists the ?limit= regions with the highest values of a measure.
func (h *handler) topRegions(w http.ResponseWriter, r *http.Request) {
	measure := regionMeasures[r.PathValue("measure")]
	if measure == nil {
		noRoute(w, r, nil)
		return
	}
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		limit, err := queryNumber(r, "limit", defaultLimit)
		if err != nil || limit < 1 {
			return nil, badRequest("limit is not a positive number")
		}
		all := c.View().Scan(nil, nil, 0)
		slices.SortFunc(all, func(a, b *cluster.Region) int {
			return cmp.Or(cmp.Compare(measure(b), measure(a)), cmp.Compare(a.ID(), b.ID()))
		})
		return h.listOf(r, c, all[:min(limit, len(all))]), nil
	})
}

// regionChecks returns the conditions of regions/check, under PD's names.
func regionChecks(c *cluster.Cluster) map[string]func(*cluster.Region) bool {
	v := c.View()
	anyPeer := func(is func(*metapb.Peer) bool) func(*cluster.Region) bool {
		return func(r *cluster.Region) bool { return slices.ContainsFunc(r.Meta.Peers, is) }
	}
	return map[string]func(*cluster.Region) bool{
		"miss-peer":    func(r *cluster.Region) bool { return len(r.Meta.Peers) < v.Replicas },
		"extra-peer":   func(r *cluster.Region) bool { return len(r.Meta.Peers) > v.Replicas },
		"down-peer":    func(r *cluster.Region) bool { return len(c.DownPeers(r)) > 0 },
		"pending-peer": func(r *cluster.Region) bool { return len(r.PendingPeers) > 0 },
		"learner-peer": anyPeer(func(p *metapb.Peer) bool { return p.Role == metapb.PeerRole_Learner }),
		"offline-peer": anyPeer(func(p *metapb.Peer) bool { s := v.Store(p.StoreId); return s != nil && s.Leaving() }),
		"empty-region": isEmpty,
	}
}

// isEmpty reports whether a region is empty in PD's sense: its size is known, and at most 1 MiB.
func isEmpty(r *cluster.Region) bool { return mib(r.ApproximateSize) == 1 }

// checkRegions lists the regions that meet a condition.
func (h *handler) checkRegions(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		checks := regionChecks(c)
		if check := checks[r.PathValue("check")]; check != nil {
			return h.listOf(r, c, slices.DeleteFunc(c.View().Scan(nil, nil, 0), func(x *cluster.Region) bool { return !check(x) })), nil
		}
		return nil, badRequest("check %q is not one of %s, hist-keys, hist-size", r.PathValue("check"), namesOf(checks))
	})
}
