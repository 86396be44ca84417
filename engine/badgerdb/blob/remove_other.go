//go:build !linux

package blob

import "github.com/cockroachdb/pebble/v2/vfs"

func remove(fs vfs.FS, path string, _ func()) error { return fs.Remove(path) }
