package pebbledb

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
)

// compression returns the settings that compress what is seldom rewritten: the value files, and
// the tables of the last level. Rows pass the other levels quickly, and the estimates in levels.go
// take the size of the tombstones there from the size of their files.
func compression() pebble.DBCompressionSettings {
	settings := pebble.UniformDBCompressionSettings(valueFilesOnly())
	settings.Levels[lastLevel] = block.SnappyCompression
	return settings
}

// valueFilesOnly returns a profile that compresses the value files of a level, but not its tables.
// It keeps the name of pebble's own profile: tables record the name, and tableOf needs pebble to
// recognize it, also in older releases.
func valueFilesOnly() *block.CompressionProfile {
	profile := *block.NoCompression
	profile.ValueBlocks = block.SnappyCompression.ValueBlocks
	profile.MinReductionPercent = block.SnappyCompression.MinReductionPercent
	return &profile
}
