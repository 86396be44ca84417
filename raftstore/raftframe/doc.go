// Package raftframe is the compact form of the Raft messages that every write causes.
//
// When writes are spread over many regions, a store sends two appends and receives two
// acknowledgements for each. As a RaftMessage, each of them decodes into five objects that repeat
// what the receiver knows. A Message here is one flat value, and those of a frame share an array.
//
// The form loses nothing: Expand returns the RaftMessage from which a Message was made. Whatever
// it cannot express stays a RaftMessage.
//
// # Format
//
// A frame is a tikvpb.BatchRaftMessage with one more field, number 1000, of type bytes. It holds
// a record for each message of the frame, in order. A record is a kind and unsigned varints:
//
//	0  nothing: this message is the next one of the frame's Msgs
//	1  an acknowledgement: region, sender, receiver, conf_ver, version, term, index
//	2  an append: the same, then log term, commit index and the number of entries;
//	   then the length and the data of each entry, which has the term of the message
//
// The sender and the receiver are peer ids. Their stores are those of the stream.
//
// The course's store would ignore the field. So a store sends it only on a stream whose receiver has
// offered to take it (raftstore/transport).
package raftframe
