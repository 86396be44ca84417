package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

// keptSettings keeps a store's copy of the scheduler's settings in a file.
//
// The copy serves a scheduler that replaces a lost one, and holds the limits of transfers and
// the stored keys. A newer revision replaces an older one, and is written in the background. It
// does not interpret the settings. The store works without them, so no failure here ends the
// store.
//
// It is safe for concurrent use.
type keptSettings struct {
	write func(text []byte) error // atomic and durable
	log   *slog.Logger
	wake  chan struct{} // capacity 1: newest should be written

	mu      sync.Mutex
	newest  extpb.SettingsCopy
	written extpb.SettingsStamp      // of the file
	apply   func(extpb.SettingsCopy) // may be nil
}

// settingsDir is the store's data directory.
type settingsDir interface {
	Read(name string) (text []byte, found bool, err error)
	Write(name string, text []byte) error // atomic and durable
}

// openKeptSettings reads the copy in a file of d, if there is one.
func openKeptSettings(d settingsDir, file string, log *slog.Logger) *keptSettings {
	k := &keptSettings{write: func(text []byte) error { return d.Write(file, text) }, log: log, wake: make(chan struct{}, 1)}
	text, found, err := d.Read(file)
	if found {
		k.newest, err = decodeSettings(text)
	}
	if err != nil {
		log.Warn("the copy of the scheduler's settings is unreadable, waiting for another", "file", file, "err", err)
	}
	k.written = k.newest.Stamp()
	return k
}

// Stamp describes the file, so the scheduler repeats a copy that could not be written.
func (k *keptSettings) Stamp() extpb.SettingsStamp {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.written
}

// Current returns the newest copy, which may not be written yet.
func (k *keptSettings) Current() extpb.SettingsCopy {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.newest
}

// Follow calls apply with the newest copy, and then with each later one in order. apply must not
// block.
func (k *keptSettings) Follow(apply func(extpb.SettingsCopy)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.apply = apply
	apply(k.newest)
}

// Receive takes the copy from a response, and reports whether there was one. It does not wait for
// the disk.
func (k *keptSettings) Receive(c extpb.SettingsCopy) bool {
	if c.Revision == 0 {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if c.Revision >= k.newest.Revision { // the stream and a heartbeat may overtake each other
		k.newest = c
		if k.apply != nil {
			k.apply(c)
		}
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
	return true
}

// Run writes the copies that arrive, until ctx ends.
func (k *keptSettings) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-k.wake:
		}
		k.save()
	}
}

func (k *keptSettings) save() {
	c := k.Current()
	stamp := c.Stamp()
	if stamp == k.Stamp() {
		return
	}
	if err := k.write(encodeSettings(c)); err != nil {
		k.log.Warn("the copy of the scheduler's settings could not be saved; the next heartbeat retries", "err", err)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.written = stamp
}

// Offer adds the copy to a registration, if the scheduler wants it.
func (k *keptSettings) Offer(ctx context.Context, getConfig func(context.Context) (*metapb.Cluster, error), self *metapb.Store) error {
	c := k.Current()
	if c.Revision == 0 {
		return nil
	}

	config, err := getConfig(ctx)
	if err != nil {
		return errors.WithMessage(err, "ask for the cluster's configuration")
	}
	if extpb.Cluster(config).HasSettingsWanted() {
		c.AddTo(extpb.Store(self))
	}
	return nil
}

const settingsHead = "flotilla settings, format 1\nrevision %d\n"

// encodeSettings returns the file that kv/node/FORMAT.md describes.
func encodeSettings(c extpb.SettingsCopy) []byte {
	return textsum.Append(fmt.Appendf(nil, settingsHead+"%s\n", c.Revision, c.Body))
}

func decodeSettings(text []byte) (c extpb.SettingsCopy, err error) {
	lines, _ := textsum.Cut(text)
	if _, err := fmt.Fscanf(bytes.NewReader(lines), settingsHead, &c.Revision); err == nil {
		if start, end := len(fmt.Sprintf(settingsHead, c.Revision)), len(lines)-len("\n"); start < end {
			c.Body = lines[start:end]
		}
	}
	if !bytes.Equal(encodeSettings(c), text) {
		return extpb.SettingsCopy{}, errors.New("it is damaged, or of another release")
	}
	return c, nil
}
