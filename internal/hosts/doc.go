// Package hosts groups a cluster's servers by machine, and decides how a machine leaves. It is
// pure: the command flotilla host collects its input, and takes the steps.
//
// The cluster stores no list of hosts. A host is the name or IP address that its servers advertise.
//
// A removal has no stored state either. [Removal.Next] derives each step from the cluster as it is
// now, so an interrupted command continues when it is repeated. The order is:
//
//  1. Nothing changes until the other hosts can take over.
//  2. The stores are marked as leaving, which can still be undone.
//  3. A scheduler that is down is removed at once, because it counts against the majority.
//  4. The replicas move. Those of a lost host may have to wait for a store that comes later.
//  5. A scheduler that runs is removed last.
package hosts
