// Package transport carries Raft messages between stores over BatchRaft streams.
//
// Transport is the sending end: one link per target store, each with a queue, a
// goroutine and a stream. Send puts a message into a queue and Flush lets the links
// send; there is no timer, a frame holds the messages queued since the last one.
// Receiver is the other end: it checks the sender when a stream opens and passes
// messages to the Handler. If the Handler can take them, the Receiver offers compact
// messages in the stream's header, and the link then sends appends and their
// acknowledgements in that form (raftstore/raftframe).
//
//	Send ──► queue (bytes bounded) ──► link ── BatchRaft ──► Receiver ──► Handler
//
// Invariants:
//
//   - Send never blocks. Messages may be lost (a full queue, a broken stream), never
//     duplicated or altered; Raft repeats them. A loss is reported as Unreachable.
//   - A message reaches only the store it is for, of the same cluster: the stream names
//     cluster, both stores and the sender's incarnation in its metadata, and addresses
//     are looked up again for every connection. A stream carries only messages of peers
//     on the store that opened it.
//   - Of two processes that claim the same store id, only the one started later is
//     accepted. A starting store checks for such a process (Identify).
package transport
