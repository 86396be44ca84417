package api

import (
	"encoding/hex"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

// regionByID shows one region.
func (h *handler) regionByID(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		if found := c.Region(id); found != nil {
			return showRegion(c, found), nil
		}
		return nil, &coordinator.RegionNotFound{Region: id}
	})
}

// regionByKey shows the region that holds a key.
func (h *handler) regionByKey(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		key, err := pathKey(r)
		if err != nil {
			return nil, err
		}
		if found := c.RegionAt(key); found != nil {
			return showRegion(c, found), nil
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
	key, err := hex.DecodeString(text)
	switch {
	case r.URL.Query().Get("format") == "hex" && err != nil:
		return nil, badRequest("the key is not hexadecimal")
	case r.URL.Query().Get("format") == "hex", err == nil && fromFirstRelease(r):
		return key, nil
	}
	return []byte(text), nil
}

// fromFirstRelease reports whether a request may come from the first release's flotilla, whose
// region show --key sends hexadecimal without ?format=hex. That command has Go's default user
// agent, whereas PD's clients identify themselves in a header.
func fromFirstRelease(r *http.Request) bool {
	return r.UserAgent() == "Go-http-client/1.1" && r.Header.Get("X-Caller-ID") == "" && r.Header.Get("Component") == ""
}

// withCluster responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withCluster(w http.ResponseWriter, do func(*cluster.Cluster) (any, error)) {
	c := h.Cluster()
	if c == nil {
		refuse(w, errNotLeading)
		return
	}
	answer(w, do, c)
}

// regions lists up to ?limit= regions in key order, starting at ?key=<hex>.
func (h *handler) regions(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		from, err := hex.DecodeString(r.URL.Query().Get("key"))
		if err != nil {
			return nil, badRequest("key is not hexadecimal")
		}
		limit := 16
		if text := r.URL.Query().Get("limit"); text != "" {
			if limit, err = strconv.Atoi(text); err != nil || limit < 1 {
				return nil, badRequest("limit is not a positive number")
			}
		}
		shown := admin.Regions{Count: c.RegionCount(), Regions: []*admin.Region{}}
		for _, x := range c.Scan(from, nil, min(limit, admin.MaxRegions)) {
			shown.Regions = append(shown.Regions, showRegion(c, x))
		}
		return shown, nil
	})
}

func showRegion(c *cluster.Cluster, r *cluster.Region) *admin.Region {
	x := &admin.Region{
		ID: r.ID(), StartKey: key(r.Meta.StartKey), EndKey: key(r.Meta.EndKey),
		Peers: peers(r.Meta.Peers), PendingPeers: peers(r.PendingPeers),
		WrittenBytes: r.Flow.BytesWritten, WrittenKeys: r.Flow.KeysWritten, ReadBytes: r.Flow.BytesRead, ReadKeys: r.Flow.KeysRead,
		ApproximateSize: (r.ApproximateSize + 1<<20 - 1) >> 20, ApproximateKeys: r.ApproximateKeys,
	}
	for _, d := range c.DownPeers(r) {
		x.DownPeers = append(x.DownPeers, &admin.DownPeer{Seconds: d.DownSeconds, Peer: peers([]*metapb.Peer{d.Peer})[0]})
	}
	x.Epoch.ConfVer, x.Epoch.Version = r.Meta.RegionEpoch.ConfVer, r.Meta.RegionEpoch.Version
	if r.Leader != nil {
		x.Leader = peers([]*metapb.Peer{r.Leader})[0]
	}
	return x
}

func key(k []byte) string { return strings.ToUpper(hex.EncodeToString(k)) }

func peers(ps []*metapb.Peer) (shown []*admin.Peer) {
	for _, p := range ps {
		shown = append(shown, &admin.Peer{ID: p.Id, StoreID: p.StoreId, RoleName: p.Role.String()})
	}
	return shown
}
