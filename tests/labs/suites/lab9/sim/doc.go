// Package sim runs stores of lab 9 on virtual time, and checks their rules.
//
// A [Cluster] supplies each store with a machine.Machine, and sees every call of its disks, its
// network, its scheduler and its Raft. From the committed entries it knows what each region must
// hold at each index (history.go). So a run ends at the very call that breaks a rule, and does not
// have to wait for the crash that would turn the mistake into lost data.
package sim
