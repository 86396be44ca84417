// Package fulldisk runs engines and stores on a small disk that another writer fills
// completely.
//
// The tests check that an engine rejects writes for which it has no room instead of dying
// from a signal, that durable data survives, and that the next start either works or
// explains how to make room. They also check that a store which rejects writes accepts them
// again after rows were deleted. Each case runs in its own process and mount namespace, on a
// loop device with ext4. If mounting is impossible, the case is skipped with the reason.
package fulldisk
