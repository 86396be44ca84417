package request

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// TooOldText is in the text of every TooOld. The wire has no other form for this error.
const TooOldText = phrase.TooOld

// TooOld means that garbage collection may have deleted what a request needs, or a recovery from a
// lost majority may have lost it.
type TooOld struct{ Asked, Floor uint64 }

func (e *TooOld) Error() string {
	return fmt.Sprintf("time %d %s %d, or than a recovery of these keys: "+
		"begin a new transaction, or hold the safe point with `flotilla gc hold` before a long one",
		e.Asked, TooOldText, e.Floor)
}
