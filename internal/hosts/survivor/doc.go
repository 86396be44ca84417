// Package survivor lets one scheduler continue a cluster whose other schedulers are lost, and keeps
// the lost servers out afterwards.
//
// # Continuing
//
//  1. A command reads the [State] at the scheduler's peer port, which admits only the certificates
//     of schedulers. It shows the state to the user, and posts a [Request].
//  2. The scheduler ends with [*Restart], and its process starts it again [With] the request. So
//     only the scheduler's own user writes to its directory. A crash cancels the request, which
//     might otherwise take effect after the other members have returned.
//  3. The scheduler removes the other members from its etcd, or creates one if it has no data.
//  4. Before it leads, it skips the ids and timestamps that it may have missed, and stores a
//     [Notice]. A file in its directory makes sure of this step, even after a crash.
//
// # Keeping the lost servers out
//
// The lost servers are a majority of the old cluster, and clients still have their addresses. So
// every response to GetMembers carries the notice, and every client keeps it in a [Fence]:
//
//   - A scheduler asks the other members before it campaigns, and regularly after that. It ends
//     for good if their notice excludes it, or if their etcd has removed it.
//   - A client does not follow a leader that its notice excludes.
//   - A store also saves the notice, shows it to the schedulers that it calls, and rejects the
//     Raft messages of lost stores. That ends the lost servers even while the survivor's scheduler
//     is down.
package survivor
