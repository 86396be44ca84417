// Package api serves the scheduler's HTTP API for administration and monitoring. Package admin
// defines the JSON bodies and a client.
//
// routes.go lists the routes, each with the description from which docs/reference/http.md is
// generated. Package probe adds those for metrics, health checks and profiles.
//
// Paths and fields under /pd follow PD where it has an equivalent, and are also served on
// the client port, as in PD. With TLS, changes require an administrator's certificate.
// A rejection has the body {"error": ...} and the status 400 (malformed), 403 (not an
// administrator), 404 (not found, or not served), 409 (conflicts with the cluster's state) or 503 (this
// member does not lead, or another failure). As in PD, user keys appear unredacted, in
// hexadecimal: the API is meant for administrators. proto/COMPATIBILITY.md lists the differences
// from PD.
//
// The leader's responses carry the revision of the topology in a header, and a request can demand one
// (revision.go).
//
// A response does not depend on which program has sent the request, except on the few released
// routes that use byCaller.
package api
