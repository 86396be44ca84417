package etcdstore

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
)

// This file is needed only during an upgrade from 0.6.0, whose stores have no sequencers. While such
// a store leads the journal, each gateway commits its own writes in transactions, and polls for the
// others. Write conflicts order the gateways of both releases. They take the term from each other
// in turns, as gateways of 0.6.0 do when they cannot reach each other, so abandoned leases still end.

// olderStoreTime is how long a gateway writes by itself before it asks the journal's leader again.
const olderStoreTime = time.Second

// isOlderStore reports whether a link has failed because its store is of 0.6.0.
func isOlderStore(why error) bool { return status.Code(why) == codes.Unimplemented }

func (l *subscriberLoop) writeBesideOlderStore(ctx context.Context) {
	if !l.writesItself() {
		l.log.Info("a store of an earlier release leads the keyspace's journal, so the gateway commits its own writes")
		l.begin(route{byItself: true})
		l.termChanged.raise()
	}
	_ = env.Real().Sleep(ctx, olderStoreTime) // or the Store is closed
}
