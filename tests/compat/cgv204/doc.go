// Package cgv204 runs the raw and the transactional suite with client-go v2.0.4. It is a
// module of its own: the client needs older releases of kvproto and gRPC than the product.
package cgv204
