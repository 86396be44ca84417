// Package caller identifies the sender of a request by its verified certificate.
//
// The user is the certificate's common name. flotilla cert gives every client the common name
// "client", so the user of such a certificate is its organizational unit.
//
// A gateway may instead know its caller by a token: see [OfToken].
//
// A gateway names its own caller with [Forward], and a store finds that caller with [Original]. The
// name decides only the rights on keys. Which methods may be called depends on the sender's certificate.
//
// A [Guard] keeps revoked certificates away from a port.
package caller
