// Package feed is a store's side of the change feed, whose protocol is proto/feedpb/feed.proto.
//
// A Watch divides its ranges into parts, each within one region. A part has a mark: the time up to
// which all its changes have been sent. The mark follows the part's resolved time, which is the smaller
// of the region's closed time and the start of the part's oldest lock. A pass sends the versions
// between the two, page by page, from one of two sources:
//
//   - Notes copies the versions of watched keys when apply writes them (buffer.go, follow.go).
//   - A scan reads them from the engine, if the notes do not reach back to the mark (scan.go).
//
// A part that begins to take notes gets a timestamp afterwards. Every version that it has missed was
// committed by then, or by the latest commit time that the store has applied. So the notes serve all later
// times, and the two sources are never combined.
//
// A part loses its notes when they grow old, or when its rows are deleted or replaced as a range. It
// then begins again in the same way, so apply never waits for a client.
//
// Raw rows have no versions. Their scan sends the contents, and their notes are sent in the order of
// apply (raw.go). docs/adr/0043-change-feed.md has the reasons.
//
// The package knows neither gRPC nor Raft, starts no task, and waits only through an env.Env.
package feed
