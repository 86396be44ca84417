package backup

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// The defaults of ChainOptions.
const (
	DefaultChainHold = 48 * time.Hour
	DefaultFullEvery = 7 * 24 * time.Hour
)

// ChainOptions configure CreateIncremental, and Follow.
type ChainOptions struct {
	CreateOptions

	// NewChain begins with a full backup in any case, also at a URL that has another cluster's chain.
	NewChain bool

	// FullEvery is the age at which a chain is succeeded by a new one, so that Prune can remove it.
	FullEvery time.Duration

	// HoldChainFor is how long the cluster keeps the versions after the chain's end for the next layer.
	HoldChainFor time.Duration
}

// Added describes a durable part of a chain: its full backup, or a layer.
type Added struct {
	Backup Info `json:"backup"` // the chain's full backup
	Layer  int  `json:"layer"`  // 0 for the full backup

	// The end of the chain.
	Timestamp uint64    `json:"timestamp,string"`
	Time      time.Time `json:"time"`

	Changes     uint64 `json:"changes"`      // the keys, for the full backup
	Bytes       uint64 `json:"bytes"`        // of the keys and values
	StoredBytes uint64 `json:"stored_bytes"` // of the files, without the manifest

	// Hold names the service safe point that stays at the end of the chain, until HoldExpires or [Release].
	Hold        string    `json:"hold"`
	HoldExpires time.Time `json:"hold_expires"`
}

// CreateIncremental adds a layer to the newest chain of the same keys at a URL. The layer has all
// changes up to a time after the call began, and that time is restorable.
//
// It begins a new chain with a full backup if there is none, or if the chain has lost its hold, is
// unusable, has other recipients, or is older than FullEvery. It fails if the chain is another
// cluster's, ends after the cluster's time, or has its hold and cannot be read at present. For a raw
// cluster, the error matches [ErrWrongKind]. It gives up if the stores send nothing for HoldFor.
func CreateIncremental(ctx context.Context, cluster Cluster, url string, o ChainOptions) (Added, error) {
	j, err := openChainJob(ctx, cluster, url, o)
	if err != nil {
		return Added{}, err
	}
	defer j.close()
	old, err := j.continued(ctx)
	if old != nil {
		old.releaseOlder(ctx)
		err = old.addLayer(ctx)
	}
	var extendOld func(context.Context, uint64) error
	switch {
	case j.mustBeginAgain(err):
	case err != nil:
		return Added{}, err
	case old != nil && !old.due():
		return old.added(), nil
	case old != nil:
		old.noteDue()
		extendOld = old.addLastLayer
	}
	beginsInThePast := j.successorAt != 0
	c, err := j.begin(ctx, extendOld)
	if err == nil && (beginsInThePast || c.full.DeletedAt != 0) {
		err = c.addLayer(ctx)
	}
	if err != nil {
		return Added{}, err
	}
	c.releaseOlder(ctx)
	return c.added(), nil
}

// addLastLayer extends a chain to the present, unless it cannot be continued any more.
func (c *chainWriter) addLastLayer(ctx context.Context, _ uint64) error {
	err := c.addLayer(ctx)
	if errors.As(err, new(*brokenChain)) || errors.Is(err, client.ErrTooOld) {
		c.notef("the times between chain %s and its successor cannot be restored: %v", c.full.ID, err)
		return nil
	}
	return err
}

// addLayer adds one layer that ends at a restorable time.
func (c *chainWriter) addLayer(ctx context.Context) error {
	until, err := c.Now(ctx)
	if err != nil {
		return err
	}
	defer c.discardLayer(ctx)

	m := c.meter(Progress{Step: "copying changes"})
	// If a range is deleted meanwhile, the first watch ends in a gap, and the second has no end.
	for _, w := range [][2]client.Timestamp{{c.end(), until}, {until, 0}} {
		for mark, err := range c.record(ctx, w[0], w[1], m, c.add) {
			if err != nil {
				return err
			}
			if mark >= until && c.layers.Restorable(uint64(mark)) {
				if err := c.finishLayer(ctx, mark); !errors.Is(err, errLaterDrop) {
					return err
				}
			}
		}
	}
	return errWatchEnded
}

// finishLayer ends the layer at a mark, moves the hold there, and reports the chain.
func (c *chainWriter) finishLayer(ctx context.Context, mark client.Timestamp) error {
	b, err := c.confirm(ctx, mark)
	if err != nil {
		return err
	}
	if err := c.updateRawKeys(ctx); err != nil {
		return err
	}
	if err := c.commit(ctx, b); err != nil {
		return err
	}
	if err := c.moveHold(ctx); err != nil {
		return err
	}
	c.reportLayer(ctx, c.layers.Last, len(c.layers.RawKeyspaces) > 0)
	return nil
}
