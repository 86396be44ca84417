// Package browser protects plaintext ports on a network from DNS rebinding.
//
// A web page can point its own name at the address of a port. The visitor's browser then takes the
// port for the page's origin, and lets the page read and change everything. The request still names
// the page's host, so a port is safe if it serves browsers only under the names that it knows.
// With TLS the certificate does the same. On loopback, guard.Origin is stricter.
package browser
