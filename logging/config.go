package logging

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mostMiB is the largest MaxSize.
const mostMiB = 4096

// Config is the section log. The names, meanings and defaults are TiKV's.
type Config struct {
	// Level is the lowest level that is logged: debug, info, warn or error.
	Level string `toml:"level"`
	// Format is the format of the log: text or json.
	Format string     `toml:"format"`
	File   FileConfig `toml:"file"`
}

// FileConfig says where the log goes, and how many files it may take.
type FileConfig struct {
	// Filename is the path of the log file. Empty means standard error.
	Filename string `toml:"filename"`
	// MaxSize is the size in MiB at which the log file is rotated. 0 disables rotation.
	MaxSize uint64 `toml:"max-size"`
	// MaxDays is the number of days for which rotated files are kept. 0 means no limit.
	MaxDays uint64 `toml:"max-days"`
	// MaxBackups is the number of rotated files that are kept. 0 keeps all.
	MaxBackups uint64 `toml:"max-backups"`
}

// DefaultConfig writes to standard error.
func DefaultConfig() Config {
	return Config{Level: "info", Format: "text", File: FileConfig{MaxSize: 300}}
}

// CheckPlace returns why the file cannot be written, as far as that can be seen without making it.
func (c FileConfig) CheckPlace() error {
	if c.Filename == "" {
		return nil
	}
	dir := filepath.Dir(c.Filename)
	if info, err := os.Stat(dir); errors.Is(err, os.ErrPermission) {
		return nil // the process may run as another user
	} else if err != nil || !info.IsDir() {
		return fmt.Errorf("%q: there is no directory %s", c.Filename, dir)
	}
	if info, err := os.Stat(c.Filename); err == nil && info.IsDir() {
		return fmt.Errorf("%q is a directory", c.Filename)
	}
	return nil
}

// LevelName returns the name that a level has in the configuration.
func LevelName(l slog.Level) string { return strings.ToLower(l.String()) }

// Check reports each value that cannot work, with its key.
func (c *Config) Check(report func(key, format string, args ...any)) {
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, strings.ToLower(c.Level)) { // TiKV takes capitals, too
		report("log.level", "%q is not debug, info, warn or error", c.Level)
	}
	if !slices.Contains([]string{"text", "json"}, c.Format) {
		report("log.format", "%q is not text or json", c.Format)
	}
	if c.File.MaxSize > mostMiB {
		report("log.file.max-size", "%d is more than %d MiB", c.File.MaxSize, mostMiB)
	}
}
