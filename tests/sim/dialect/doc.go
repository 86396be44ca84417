// Package dialect makes the product's client send what other clients of TiKV send, so that the
// simulation covers their ways to lock and commit.
package dialect
