// Package cgv201 runs the transactional suite with the client-go of July 2022, which
// go-ycsb uses. It is a module of its own: the client needs older releases of kvproto and
// gRPC than the product.
package cgv201
