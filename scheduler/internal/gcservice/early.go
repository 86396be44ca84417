package gcservice

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// Shortened returns how much history a safe point leaves at now, and whether that is less than life.
func Shortened(point, now uint64, life time.Duration) (kept time.Duration, shortened bool) {
	kept = safepoint.Time(now).Sub(safepoint.Time(point))
	return kept.Truncate(time.Second), point != 0 && kept < life
}

// earlyMove returns the text of an event if the request has moved the safe point past gc.life-time,
// and otherwise "". old is the safe point before the request.
func (r request) earlyMove(old uint64) string {
	kept, shortened := Shortened(r.state.Txn, r.now, r.life)
	if !shortened || r.state.Txn == old {
		return ""
	}

	client := "a client at " + r.host
	if r.who.User != "" {
		client += fmt.Sprintf(" (user %q)", r.who.User)
	}
	return fmt.Sprintf("%s has moved the safe point to %s ago, although gc.life-time is %s", client, kept, r.life)
}
