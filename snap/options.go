package snap

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
)

// Config holds the settings of a Manager.
type Config struct {
	Limits Limits

	// ChunkBytes is how much of a file one message carries. Larger chunks cost
	// memory on both sides, smaller ones messages.
	ChunkBytes int
	// MaxBytes bounds a snapshot file; larger ones are neither built nor accepted.
	MaxBytes int64

	// StallAfter ends a send or receive that makes no progress for this long; 0 disables it.
	StallAfter time.Duration
	// Deadline bounds a send with all its streams, and each stream of a receive; 0 disables it. The
	// time that limits of bandwidth may take is added.
	Deadline time.Duration
	// SendAttempts is how many streams in a row may break without a new byte
	// having arrived before a send is given up.
	SendAttempts int
	// RetryAfter is the pause after the first broken stream. It doubles with each
	// further one, up to 32 times.
	RetryAfter time.Duration

	// KeepBuilt is how long an unused built snapshot is kept for another follower.
	KeepBuilt time.Duration
	// KeepBuiltBytes bounds the total size of unused built snapshots.
	KeepBuiltBytes int64
	// KeepPartial is how long a partial file is kept for its sender to reconnect.
	KeepPartial time.Duration
}

// DefaultConfig returns the default settings of a store.
func DefaultConfig() Config {
	return Config{
		Limits:         DefaultLimits(),
		ChunkBytes:     512 << 10,
		MaxBytes:       16 << 30,
		StallAfter:     20 * time.Second,
		Deadline:       time.Hour,
		SendAttempts:   6,
		RetryAfter:     200 * time.Millisecond,
		KeepBuilt:      10 * time.Minute,
		KeepBuiltBytes: 1 << 30,
		KeepPartial:    2 * time.Minute,
	}
}

const (
	minChunkBytes = 64
	// maxChunkBytes keeps a chunk below the 4 MiB that gRPC takes by default.
	maxChunkBytes = 3 << 20
)

// Validate rejects a configuration that cannot work.
func (c Config) Validate() error {
	switch {
	case c.ChunkBytes < minChunkBytes || c.ChunkBytes > maxChunkBytes:
		return errors.Errorf("snap: chunk size %d is not between %d and %d", c.ChunkBytes, minChunkBytes, maxChunkBytes)
	case c.MaxBytes < smallestFile:
		return errors.Errorf("snap: max bytes %d is less than an empty snapshot", c.MaxBytes)
	case c.SendAttempts < 1:
		return errors.Errorf("snap: send attempts %d is below 1", c.SendAttempts)
	case c.StallAfter < 0 || c.Deadline < 0 || c.RetryAfter < 0 || c.KeepBuilt < 0 || c.KeepBuiltBytes < 0 || c.KeepPartial < 0:
		return errors.New("snap: durations and sizes must not be negative")
	}
	return c.Limits.Validate()
}

// Env provides time and goroutines; env.Env implements it.
type Env interface {
	Now() time.Time
	Sleep(ctx context.Context, d time.Duration) error
	Go(f func())
}

// Options configure a Manager.
type Options struct {
	FS      vfs.FS // nil is the file system
	Dir     string // its own; created if need be
	StoreID uint64
	Config  Config // the zero value is DefaultConfig
	Env     Env

	// Ranges returns which keys of which families make up the region [start, end), in the
	// order of families. All stores of a cluster must agree on it.
	Ranges func(start, end []byte) []engine.Range

	// Needed reports whether a recorded install still needs a received snapshot. Open
	// removes all others; nil keeps none.
	Needed func(Key) bool

	// Space is called before work that writes files, with the bytes that this and all
	// running work still need. An error rejects the work. Space may be nil.
	Space func(need int64) error

	// Notify is called when work begins or fails, so that nobody needs to poll Status while nothing
	// happens. It must neither block nor call the Manager, and may be nil.
	Notify func()

	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil exports nothing
}

func (o Options) withDefaults() (Options, error) {
	if o.Config == (Config{}) {
		o.Config = DefaultConfig()
	}
	if err := o.Config.Validate(); err != nil {
		return o, err
	}
	if o.Env == nil || o.Ranges == nil || o.Dir == "" || o.StoreID == 0 {
		return o, errors.New("snap: environment, ranges, directory and store id are required")
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Needed == nil {
		o.Needed = func(Key) bool { return false }
	}
	if o.Space == nil {
		o.Space = func(int64) error { return nil }
	}
	if o.Notify == nil {
		o.Notify = func() {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}
