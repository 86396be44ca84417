// Package locked implements flotilla lock, which runs a command while it holds a lock.
//
// # Signals and Ctrl-Z
//
// The command gets the standard streams, the terminal and signals, as under flock(1). A signal to
// flotilla alone is passed on. A signal to the whole job, as from systemctl stop, is not repeated.
// It can still arrive twice if there is no /bin/sh, or if the command creates its own process
// group, as timeout(1) does. For such a command, set KillMode=mixed in a systemd unit.
//
// After Ctrl-C, flotilla waits for the command, releases the lock and dies of SIGINT, so that a
// calling script stops too. Ctrl-Z suspends the job and its renewals. Continue the job within
// 5 seconds (1/3 of --ttl), or it may lose the lock.
//
// The command and its children get SIGTERM and then SIGKILL before the lock can expire. If someone
// deletes the key, the holder notices at its next renewal or guarded write, and the command then
// has about one second (1/16 of --ttl, at most 5 seconds) to handle SIGTERM. Processes that outlive
// the command are killed after five seconds. flotilla cannot kill another user's processes.
//
// # Other operating systems
//
// On macOS and FreeBSD, the command has its own process group, and flotilla reaches only that
// group. Ctrl-Z is ignored. The group gets the terminal when the command first reads from it, and
// Ctrl-C then does not stop a calling script.
//
// On Windows, flotilla kills the command without a warning or a delay, and cannot do so while
// flotilla is suspended.
//
// # Design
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
