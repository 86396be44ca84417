package api

import (
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
)

// regionByID shows one region.
func (h *handler) regionByID(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		found, err := pathRegion(r, c)
		if err != nil {
			return nil, err
		}
		return showRegion(c, h.mask(r), found), nil
	})
}

// regionByKey shows the region that holds a key.
func (h *handler) regionByKey(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		key, err := pathKey(r)
		if err != nil {
			return nil, err
		}
		key, _ = h.mask(r).Widen(key, nil)
		if found := c.RegionAt(key); found != nil {
			return showRegion(c, h.mask(r), found), nil
		}
		return nil, &absent{"a region that holds the key"}
	})
}

// pathKey returns the key at the end of a path. As in PD, it is escaped like a query value, and is
// hexadecimal if ?format=hex is given.
func pathKey(r *http.Request) ([]byte, error) {
	path := r.URL.EscapedPath()
	text, err := url.QueryUnescape(path[strings.LastIndexByte(path, '/')+1:])
	if err != nil {
		return nil, badRequest("the key is not escaped as in a URL")
	}
	if r.URL.Query().Get("format") != "hex" {
		return []byte(text), nil
	}

	key, err := hex.DecodeString(text)
	if err != nil {
		return nil, badRequest("the key is not hexadecimal")
	}
	return key, nil
}

// siblings lists the regions before and after one. As in PD, a missing neighbour is null.
func (h *handler) siblings(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		found, err := pathRegion(r, c)
		if err != nil {
			return nil, err
		}
		shown := admin.Regions{Count: 2, Regions: make([]*admin.Region, 2)}
		if left := c.RegionBefore(found.Meta.StartKey); left != nil {
			shown.Regions[0] = showRegion(c, h.mask(r), left)
		}
		if right := c.RegionAt(found.Meta.EndKey); right != nil && len(found.Meta.EndKey) > 0 {
			shown.Regions[1] = showRegion(c, h.mask(r), right)
		}
		return shown, nil
	})
}

func pathRegion(r *http.Request, c *cluster.Cluster) (*cluster.Region, error) {
	id, err := pathID(r)
	if err != nil {
		return nil, err
	}
	if found := c.Region(id); found != nil {
		return found, nil
	}
	return nil, &coordinator.RegionNotFound{Region: id}
}

func showRegion(c *cluster.Cluster, mask *keyspace.Mask, r *cluster.Region) *admin.Region {
	bytes, keys := r.Contents()
	x := &admin.Region{
		ID: r.ID(), Peers: display.Peers(r.Meta.Peers), PendingPeers: display.Peers(r.PendingPeers),
		WrittenBytes: r.Flow.BytesWritten, WrittenKeys: r.Flow.KeysWritten, ReadBytes: r.Flow.BytesRead, ReadKeys: r.Flow.KeysRead,
		ApproximateSize: mib(r.ApproximateSize), ApproximateKeys: keys,
	}
	x.StartKey, x.EndKey = showBounds(mask, r.Meta.StartKey, r.Meta.EndKey)
	if r.ApproximateSize > 0 {
		x.ApproximateBytes = &bytes
	}
	for _, d := range c.DownPeers(r) {
		x.DownPeers = append(x.DownPeers, &admin.DownPeer{Seconds: d.DownSeconds, Peer: display.Peers([]*metapb.Peer{d.Peer})[0]})
	}
	x.Epoch.ConfVer, x.Epoch.Version = r.Meta.RegionEpoch.ConfVer, r.Meta.RegionEpoch.Version
	if r.Leader != nil {
		x.Leader = display.Peers([]*metapb.Peer{r.Leader})[0]
	}
	return x
}

// mib returns a size in PD's unit, rounded up.
func mib(bytes uint64) uint64 { return (bytes + 1<<20 - 1) >> 20 }
