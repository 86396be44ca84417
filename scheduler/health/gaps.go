package health

import (
	"bytes"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// gap counts the keys from start to end as having no region, unless they belong to parts of a
// recent split whose reports are on their way. An empty end means no upper bound.
func (j *judgment) gap(start, end []byte) {
	for {
		i := slices.IndexFunc(j.state.Splits, func(s cluster.Split) bool {
			return j.state.Now.Sub(s.At) < cluster.SettledWithin &&
				bytes.Compare(s.StartKey, start) <= 0 && (len(s.EndKey) == 0 || bytes.Compare(start, s.EndKey) < 0)
		})
		if i < 0 {
			j.report.Counts.Gaps++
			return
		}
		start = j.state.Splits[i].EndKey
		if len(start) == 0 || len(end) > 0 && bytes.Compare(start, end) >= 0 {
			return
		}
	}
}
