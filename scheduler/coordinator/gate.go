package coordinator

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// gate keeps the schedulers from balancing until the term knows enough regions. Regions that were only
// loaded have neither leader nor size, so the stores that report last would look empty.
type gate struct {
	began time.Time
	open  bool

	// skipsSilent means not to wait for a store that fails its probes. The loss of the preferred zone
	// also begins a new term, and the leaders should not wait until its stores count as disconnected.
	skipsSilent bool
}

// After gatePatience, gateShare of the regions are enough: the others may have lost their majority.
const (
	gatePatience = time.Minute
	gateShare    = 0.9
)

// closed returns why the gate is still closed, or "" if it is open.
func (g *gate) closed(v *cluster.View) string {
	if g.open {
		return ""
	}
	// A recovered scheduler has loaded no regions, so it learns their number from the stores.
	held, heard := 0, 0
	for _, s := range v.Stores {
		if s.Health(v.Now) != cluster.Up || g.skipsSilent && !s.Answers(v.Now) {
			continue
		}
		if s.Stats == nil {
			return fmt.Sprintf("store %d has not sent a heartbeat to this leader yet", s.Meta.Id)
		}
		held, heard = held+int(s.Stats.RegionCount), heard+v.Tally(s.Meta.Id).Regions
	}
	reported, all := v.Total().Leaders, v.Total().Regions
	if float64(heard) < gateShare*float64(held) {
		all = max(all+1, all*held/max(heard, 1))
	}
	g.open = reported > 0 && (reported == all || v.Now.Sub(g.began) >= gatePatience && float64(reported) >= gateShare*float64(all))
	if g.open {
		return ""
	}
	return fmt.Sprintf("only %d of about %d regions have reported to this leader", reported, all)
}
