// Package security provides TLS, authorization and the redaction of user data.
//
//   - Key and Value wrap user bytes on their way to a log or an error: they
//     print a length and a fingerprint, unless the operator asked for more.
//   - TLS is the configuration of both ends of a connection; its credentials and
//     listeners read the files again when they change, so certificates are replaced
//     without a restart. A broken new pair never replaces a working one.
//   - A handshake that fails has its cause named on both ends: HandshakeError for the
//     client, a line in the log for the server. Check finds such causes before, and
//     Watch warns in time.
//   - Policy authorizes RPCs. It rejects a method that it does not list.
//   - Guard authorizes HTTP: every request but GET and HEAD needs an administrator.
//   - Origin keeps web pages out of HTTP ports.
//   - PeerPort admits only the scheduler's members to each other's etcd.
//   - PairCAPath admits the applications of another site, and none of its other certificates.
//   - CheckBinding refuses a plaintext port on a public address, unless insecure is set.
//
// The package does not know which RPCs exist: each server writes its own table.
package security
