// Package security configures TLS for Flotilla's clients and servers.
//
// A program needs only [TLS], with the paths of three files, to pass to client.Dial, backup.Cluster or
// gateway.Options. [TLS.Credentials] and [TLS.HTTPClient] serve its own gRPC and HTTP calls. They read
// the files again when those change, so certificates are replaced without a restart. A broken new pair
// never replaces a working one.
//
// A [BadFile] names a file that cannot be used, and a [HandshakeError] says why a server and a client
// do not accept each other. The server logs that cause too.
//
// The other names are for Flotilla's own servers and commands. Below this package, guard authorizes
// the requests to their ports, and redact keeps users' data out of logs.
package security
