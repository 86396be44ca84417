// Package audit connects a member's ports to the audit log of package events. It finds out who has
// sent a request, and acknowledges the request only once its events are stored.
//
// The leader sees only the certificate of a member that forwards a request, so that member names the
// caller in a header. The header also carries a token from the database, which only members can read.
// The member's certificate would not do as proof: there may be none, stores and administrators may
// share it, and a member of an earlier release passes on any header that a caller has invented.
package audit
