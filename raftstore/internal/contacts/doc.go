// Package contacts remembers the senders that a peer's descriptor does not list, because their
// descriptor is newer, so that the peer can answer them.
package contacts
