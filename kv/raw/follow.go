package raw

import (
	"cmp"

	"github.com/flotillakv/flotilla/engine"
)

// Follow returns an engine whose changes keep x up to date. It is engine.Follow without the copy
// of each batch's operations, for which every put would pay.
func (x *Expiries) Follow(e engine.Engine) engine.Engine {
	return engine.Wrap(e, engine.Hooks{
		AfterWrite: func(b *engine.Batch) { x.Applied(b.Ops()) },
		AfterRange: func(cf engine.CF, from, to []byte, err error) error {
			if cf != engine.Raw {
				return err
			}
			return cmp.Or(err, x.Replaced(from, to))
		},
	})
}
