// Package locked implements flotilla lock, which runs a command while it holds a lock.
//
// The command must stop before the lock can expire, even if flotilla is killed or suspended. On
// Unix, a second process therefore runs it: the supervisor. flotilla keeps postponing the time at
// which the supervisor ends the command, through a socket. The supervisor also ends it when that
// socket closes. The supervisor is outside flotilla's process group, so a signal to that group
// neither stops nor kills it.
//
// On Linux, the command stays in flotilla's process group, as under flock(1). The terminal and the
// shell treat both as one job, and the supervisor finds the command's processes in /proc. flotilla
// passes on only the signals that were sent to it alone (see witness).
//
// On other Unix systems, only a process group can identify the command's processes, so the command
// gets its own. flotilla passes signals on, and the supervisor lends the terminal to that group.
//
// On Windows, a job object ends the command together with flotilla.
package locked
