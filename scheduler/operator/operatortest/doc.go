// Package operatortest simulates a store for tests of the scheduler's commands.
//
// Obey applies one command of a heartbeat response to a region, and returns the region as
// its leader would then report it. It models epochs, but not data, time or failures.
package operatortest
