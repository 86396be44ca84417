package host

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A cluster holds raw keys or transactional keys, and never both. Its first write decides, and the
// scheduler keeps the decision.

func (h *host) knownKind() kind.Kind {
	known, _ := h.kind.Load().(kind.Kind)
	return cmp.Or(known, kind.Undecided)
}

// learnKind asks whether another store has decided the kind.
func (h *host) learnKind(ctx context.Context) error {
	if h.knownKind() != kind.Undecided {
		return nil
	}
	config, err := h.client.GetClusterConfig(ctx)
	if err != nil {
		return err
	}
	if decided := kind.Of(config.XXX_unrecognized); decided != kind.Undecided {
		h.kind.Store(decided)
	}
	return nil
}

// checkKind returns an error if the cluster is known to hold the other kind.
func (h *host) checkKind(transactional bool) error {
	if h.knownKind() == kindOf(!transactional) {
		return &request.WrongKind{Transactional: !transactional}
	}
	return nil
}

// claimKind is like checkKind, but first decides the kind of an undecided cluster.
func (h *host) claimKind(transactional bool) error {
	if h.knownKind() == kind.Undecided {
		ctx, cancel := context.WithTimeout(h.loop.ctx, taskTimeout)
		defer cancel()
		decided, err := h.client.DecideKind(ctx, kindOf(transactional))
		if err != nil {
			return &region.Busy{Reason: "the first write needs the scheduler: " + err.Error()}
		}
		h.kind.Store(decided)
	}
	return h.checkKind(transactional)
}

func kindOf(transactional bool) kind.Kind {
	if transactional {
		return kind.Transactional
	}
	return kind.Raw
}
