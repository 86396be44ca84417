package transfer

import (
	"fmt"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Pauses returns a sentence for each direction in which stores are paused. It also reports whether
// no replica can be copied at all, because all stores that answer are paused in one direction.
func Pauses(v *cluster.View, set *settings.Settings) (sentences []string, complete bool) {
	for _, direction := range []string{"sending", "receiving"} {
		var paused []uint64
		othersAnswer := false
		for _, s := range v.Stores {
			if s.Removed() {
				continue
			}
			limits := LimitsOf(set, s)
			// A store that does not follow the stored limits sends in spite of a pause, but the scheduler gives it no replica.
			if direction == "sending" && limits.Send.AtOnce == 0 && !lacksTransferReports(s) || direction == "receiving" && limits.Receive.AtOnce == 0 {
				paused = append(paused, s.Meta.Id)
			} else if s.Answers(v.Now) {
				othersAnswer = true
			}
		}
		if len(paused) > 0 {
			sentences = append(sentences, fmt.Sprintf("%s is paused on %s, also for repairs", direction, nameStores(paused)))
			complete = complete || !othersAnswer
		}
	}
	return sentences, complete
}
