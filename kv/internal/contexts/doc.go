// Package contexts decodes the contexts of requests, and remembers them.
//
// A client sends the same bytes with every request for a region. Decoding them takes three
// allocations and more time than the rest of a small request.
package contexts
