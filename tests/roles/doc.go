// Package roles tests a cluster of three scheduler members and three stores under mutual TLS,
// with the certificates of `flotilla cert`.
//
// Every role tries every RPC and HTTP route on every port, and the result must be the table of
// roles in docs/protocols/authorization.md. Certificates and the authority are replaced under load, and no
// client may see an error; `make campaign NAME=certificates` runs the long form.
//
// With rights on, users try the same, and the result must be testdata/rights.txt.
package roles
