// Package base defines the layout of a timestamp and the bounds of key ranges, on which stores,
// schedulers and clients must agree. It imports only the standard library, so every layer may use
// it.
package base
