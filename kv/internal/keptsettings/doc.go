// Package keptsettings keeps a store's copy of the scheduler's settings in a file.
//
// The copy serves a scheduler that replaces a lost one, and holds the limits of transfers. A newer
// revision replaces an older one, and is written in the background. The package does not interpret
// the settings. The store works without them, so no failure here ends the store.
package keptsettings
