package topology

import (
	"encoding/json"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
)

// AppendJSON appends the message as a part of an admin.Topology, in one line. first and last say
// whether it begins and ends that object. Only the pages of one snapshot can share an object.
func (m *Message) AppendJSON(text []byte, first, last bool) ([]byte, error) {
	switch {
	case first && m.Snapshot:
		text = append(text, `{"snapshot":true,"changes":[`...)
	case first:
		text = append(text, `{"changes":[`...)
	}
	for i, c := range m.changes {
		part, err := c.json.get(c.encodeJSON)
		if err != nil {
			return nil, err
		}
		if i > 0 || !first { // only a snapshot's last page can be empty
			text = append(text, ',')
		}
		text = append(text, part...)
	}
	if last {
		text = fmt.Appendf(text, `],"revision":%d}`, m.Revision)
	}
	return text, nil
}

func (c *change) encodeJSON() ([]byte, error) {
	x := admin.TopologyChange{Revision: c.revision, Kind: kindName(c.kind), ID: c.id, Removed: c.removed}
	var err error
	switch {
	case c.store != nil:
		x.Store = showStore(c.store)
	case c.region != nil:
		x.Region = showRegion(wireRegion(c.region))
	case c.kind == topologypb.Kind_OPERATOR:
		x.Operator, err = c.document()
	case c.kind == topologypb.Kind_SETTINGS:
		x.Settings, err = c.document()
	case c.kind == topologypb.Kind_PLAN:
		x.Plan, err = c.document()
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(x)
}

func showStore(s *topologypb.Store) *admin.TopologyStore {
	m := s.Meta
	x := &admin.TopologyStore{
		Address: m.Address, PeerAddress: m.PeerAddress, StatusAddress: m.StatusAddress, Version: m.Version, StartedAt: m.StartTimestamp,
		Labels: make(map[string]string), NodeStateName: m.NodeState.String(),
		Health: s.Health, Answers: s.Answers, Staged: s.Staged, DamagedPeerIDs: s.DamagedPeerIds,
	}
	for _, l := range m.Labels {
		x.Labels[l.Key] = l.Value
	}
	return x
}

func showRegion(r *topologypb.Region) *admin.TopologyRegion {
	x := &admin.TopologyRegion{
		StartKey: fmt.Sprintf("%X", r.Meta.StartKey), EndKey: fmt.Sprintf("%X", r.Meta.EndKey),
		Peers: display.Peers(r.Meta.Peers), DownPeerIDs: r.DownPeerIds, PendingPeerIDs: r.PendingPeerIds,
	}
	x.Epoch.ConfVer, x.Epoch.Version = r.Meta.RegionEpoch.ConfVer, r.Meta.RegionEpoch.Version
	if r.Leader != nil {
		x.Leader = display.Peers([]*metapb.Peer{r.Leader})[0]
	}
	return x
}
