// Package local is a backend.Backend over one engine: one region, one store, nothing replicated.
// It is for tests of the packages above backend, which behave the same on it as on a real store.
package local
