// Package locked implements flotilla lock, which runs a command while it holds a lock.
//
// The command must stop before the lock can expire, even if flotilla is killed or suspended. On
// Unix, a second process therefore runs it: the supervisor. flotilla keeps postponing the time at
// which the supervisor kills the command, through a pipe. The supervisor also kills it when that
// pipe closes. Each of the three has its own process group, so a signal to flotilla's group reaches
// the command once, and never stops the supervisor.
//
// On Windows, a job object ends the command together with flotilla.
package locked
