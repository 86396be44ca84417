package feed

import (
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/enginehook"
)

// Follow returns an engine whose changes n notes. Unlike engine.Follow it reports a change before making
// it. So a watch that finds that a lock is gone, in memory or in the engine, also finds its version noted.
func (n *Notes) Follow(e engine.Engine) engine.Engine {
	return enginehook.Wrap(e, enginehook.Hooks[*engine.Batch, engine.CF]{
		BeforeWrite: func(b *engine.Batch) *engine.Batch {
			n.record(b.Ops())
			return b
		},
		BeforeRange:     n.replacing,
		BeforeIngestRow: n.raiseLatest,
		AfterIngest:     n.replacing, // only then is the latest commit time known
	})
}
