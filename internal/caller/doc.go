// Package caller identifies the sender of a request by its verified certificate.
//
// The user is the certificate's common name. flotilla cert gives every client the common name
// "client", so the user of such a certificate is its organizational unit.
//
// A [Guard] keeps revoked certificates away from a port.
package caller
