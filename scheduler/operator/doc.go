// Package operator changes a region through an ordered list of steps.
//
// A Step is one change whose completion shows in the region's reports. An Operator is a
// named list of steps with its progress. Build turns a Goal into steps in a safe order;
// other constructors cover leader transfers, splits and merges. A Controller admits or
// rejects operators, checks each report, returns the next command for the region's leader,
// and keeps a history of ended operators.
//
//	Build, NewTransfer, ... ─► Controller.Add ─► running
//	report of the region ─► Observe ─► done? changed by others? impossible? late? refused? ─► command
//	time passes ─► Tick ─► the same for regions that are silent, commands sent again
//
// Commands are not acknowledged. They may be lost, delayed or duplicated, and the leader checks
// each against its epoch. A leader may report that it rejected a command. A permanent rejection
// ends the operator, and a temporary one delays it. Without either, a stuck step times out.
//
// Invariants:
//   - A region has at most one operator.
//   - Replicas are added before others are removed.
//   - A peer becomes a voter only after it has caught up.
//   - No voter is removed unless a majority of the others answers. Only a user removes a sound
//     voter while another is silent. The leader checks again, and reports what it finds.
//   - Leadership is transferred before the leader's peer is removed.
//   - While voters are exchanged, decisions need both the old and the new majority.
//
// The package does not decide which operators are needed, and reads no clock: callers pass
// the time, usually in a view of the cluster.
package operator
