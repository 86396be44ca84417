// Package settings holds what administrators tell the scheduler about placement.
//
// A Config comes from a member's configuration. Changes are made while the cluster runs: they are
// kept in the scheduler's database, apply to every member, and override the Config. Settings are
// the two together, which the deciding packages read. All three are plain values.
package settings
