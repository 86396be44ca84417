// Package changes turns the responses of several stores into the events of one watch. It does no
// I/O, and has no clock.
//
// Every key has a mark, the time up to which its changes have arrived, and at most one store that
// serves it. A range that loses its store continues on another one after its marks, so no change is
// lost or repeated. The smallest mark is the resolved time of the watch.
//
// To deliver whole transactions, a [Sequence] buffers changes until that time has passed them. Stores
// send the past in the order of keys, so a long past does not fit into the buffer. The sequence then
// works in passes: it keeps the older half of the buffer, ignores all later changes, and asks for
// them again when it has delivered that half.
package changes
