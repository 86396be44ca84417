package health

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
)

// MaxMarked is how many regions a Report lists.
const MaxMarked = 100

// severity orders a region's problems, worst first.
type severity int

const (
	noMajority severity = iota
	noLeader
	short
	none
)

// Problem names the reason that a region needs attention.
type Problem string

// The problems of a region.
const (
	NoMajority Problem = "no majority"
	NoLeader   Problem = "no leader"
	Short      Problem = "short of replicas"
)

var severities = [...]Problem{noMajority: NoMajority, noLeader: NoLeader, short: Short}

// Region describes a region that needs attention.
type Region struct {
	ID       uint64   `json:"id"`
	StartKey string   `json:"start_key"` // in hexadecimal
	EndKey   string   `json:"end_key"`
	Problem  Problem  `json:"problem"`
	Why      string   `json:"why"`
	Leader   uint64   `json:"leader_store"` // 0 if there is none
	Stores   []uint64 `json:"stores"`
}

// mark lists a region with the problems of its replicas.
func (j *judgment) mark(r *cluster.Region, worst severity, leader *Store, replicas int) {
	if len(j.marked[worst]) == MaxMarked {
		return
	}
	m := Region{ID: r.ID(), StartKey: hexKey(r.Meta.StartKey), EndKey: hexKey(r.Meta.EndKey), Problem: severities[worst]}
	if leader != nil {
		m.Leader = leader.ID
	}
	why := []string{fmt.Sprintf("%d of %d replicas well", replicas, j.state.Replicas)}
	for _, p := range r.Meta.Peers {
		m.Stores = append(m.Stores, p.StoreId)
		if c := j.condition(r, p); c != replica.Well && p.Role != metapb.PeerRole_Learner {
			why = append(why, fmt.Sprintf("store %d %s", p.StoreId, c))
		}
	}
	switch silent := j.state.Now.Sub(r.Seen); {
	case r.Leader == nil:
		why = append(why, "no leader has reported")
	case silent > reportedWithin:
		why = append(why, fmt.Sprintf("no leader has reported for %v", silent.Round(time.Minute)))
	}
	m.Why = strings.Join(why, ", ")
	j.marked[worst] = append(j.marked[worst], m)
}

func hexKey(k []byte) string { return strings.ToUpper(hex.EncodeToString(k)) }
