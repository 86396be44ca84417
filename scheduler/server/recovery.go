package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/proto/kind"
)

// recordRecovery records that some regions may lose writes. An undo then rejects earlier times, and
// gateways do not serve the etcd keyspaces among them until their histories are restarted.
func (t *term) recordRecovery(ctx context.Context, regions []*metapb.Region) error {
	now, err := t.timestamp(ctx)
	if err != nil {
		return err
	}

	x, err := t.catalog.Index()
	if err != nil || t.catalog.Adopting() {
		x = nil
	}
	return t.recoveries.Record(ctx, x, regions, now)
}

// recoveryFloor implements coordinator.Options.RecoveryFloor. Raw keys have no past, and a floor
// would make an undecided cluster transactional.
func (t *term) recoveryFloor(ctx context.Context) (uint64, error) {
	if t.cluster.Kind() != kind.Transactional {
		return 0, nil
	}
	return t.timestamp(ctx)
}

// floorDelay is more than the time between the record of a recovery and the timestamp of its floor.
const floorDelay = time.Minute

// hasRecoveryFloors reports whether a recovery has given regions a floor that is still ahead of
// garbage collection.
func (t *term) hasRecoveryFloors() bool {
	latest := t.recoveries.Latest()
	return latest != 0 && latest+base.DurationTS(floorDelay) > t.gc.Points().CollectPoint()
}
