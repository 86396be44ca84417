// Package promotion decides what one run of flotilla standby promote does next. It is deterministic:
// package backup shows a [Run] the cluster, and carries out the step that it returns.
//
// A run takes these steps, and waits between them:
//
//	CallOff   only if an earlier run has stopped the follower, and has changed no row
//	Ask       the operator confirms a moment of the source
//	Begin     the follower begins no further step
//	Acquire   the run takes the follower's place
//	Apply     only with a URL, until the standby has reached that moment
//	Seal      no layer can follow any more
//	Restart   the etcd keyspaces get new histories, once the clock has passed the source's
//	Open      the cluster serves
//
// A run knows nothing of earlier runs but the role and the position. Whatever those runs had found out
// about the source may have become false, because a switch can be cancelled at any time.
//
// # Planned promotions
//
// A layer in which the source is demoted shows that the standby has all writes only if the source was
// still demoted when the run began. The run therefore waits for such a layer with a later time, and
// allows for the difference of the clocks. It gives up if a layer shows that the difference is larger.
// If the run is delayed afterwards, it waits for another such layer.
//
// A clock that is too far ahead goes unnoticed only if every layer arrives as much too late. The layers
// then look exactly like punctual ones. Options.Demotion rules them out. With Options.AllowFuture too, the
// run ignores the clocks, and waits for a layer that arrives well after its beginning.
//
// scheduler/internal/standby/exploration tests these decisions together with those of the scheduler.
package promotion
