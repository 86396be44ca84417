package request

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// TooOldText is in the text of every TooOld. The wire has no other form for this error.
const TooOldText = phrase.TooOld

// TooOld means that garbage collection may have deleted what a request needs, or a recovery from a
// lost majority may have lost it, or the request is from before the cluster's promotion.
type TooOld struct {
	Asked, Floor uint64
	Promotion    bool // Floor is the time of the promotion
}

// CheckPromotion returns TooOld for a time before the promotion in a catalog, which may be nil.
//
// A standby applies each layer in many transactions, so its snapshots have only parts of the source's
// transactions. The floors of regions cannot hide those snapshots: a region without garbage gets no
// floor, and a hold keeps all floors back.
func CheckPromotion(x *keyspace.Index, at uint64) error {
	if x != nil && at < x.Standby.Promoted {
		return &TooOld{Asked: at, Floor: x.Standby.Promoted, Promotion: true}
	}
	return nil
}

func (e *TooOld) Error() string {
	if e.Promotion {
		return fmt.Sprintf("time %d %s or the cluster's promotion at %d, where its history begins: "+
			"begin a new transaction, or choose a later time", e.Asked, TooOldText, e.Floor)
	}
	return fmt.Sprintf("time %d %s %d, or than a recovery of these keys: "+
		"begin a new transaction, or hold the safe point with `flotilla gc hold` before a long one",
		e.Asked, TooOldText, e.Floor)
}
