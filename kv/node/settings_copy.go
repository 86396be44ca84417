package node

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"sync"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/settingscopy"
)

// keptSettings holds this store's copy of the scheduler's settings, for a scheduler that replaces a
// lost one. The store works without it, so no failure here ends the store.
type keptSettings struct {
	write func(text []byte) error // atomic and durable
	log   *slog.Logger
	wake  chan struct{} // capacity 1: newest should be written

	mu      sync.Mutex
	newest  settingscopy.Copy
	written settingscopy.Stamp // of the file
}

func openKeptSettings(d *dataDir, log *slog.Logger) *keptSettings {
	k := &keptSettings{write: func(text []byte) error { return d.Write(settingsFile, text) }, log: log, wake: make(chan struct{}, 1)}
	text, found, err := d.Read(settingsFile)
	if found {
		k.newest, err = decodeSettings(text)
	}
	if err != nil {
		log.Warn("the copy of the scheduler's settings is unreadable, waiting for another", "file", settingsFile, "err", err)
	}
	k.written = k.newest.Stamp()
	return k
}

// stamp describes the file, so the scheduler repeats a copy that could not be written.
func (k *keptSettings) stamp() settingscopy.Stamp {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.written
}

func (k *keptSettings) current() settingscopy.Copy {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.newest
}

// receive takes the copy from the unknown fields of a response, and reports whether they had one.
// It does not wait for the disk.
func (k *keptSettings) receive(fields []byte) bool {
	c := settingscopy.Of(fields)
	if c.Revision == 0 {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if c.Revision >= k.newest.Revision { // the stream and a heartbeat may overtake each other
		k.newest = c
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
	return true
}

// run writes the copies that arrive, until ctx ends.
func (k *keptSettings) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-k.wake:
		}
		k.save()
	}
}

func (k *keptSettings) save() {
	c := k.current()
	stamp := c.Stamp()
	if stamp == k.stamp() {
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

// offer adds the copy to the unknown fields of a registration, if the scheduler wants it.
func (k *keptSettings) offer(ctx context.Context, s Scheduler, fields []byte) ([]byte, error) {
	c := k.current()
	if c.Revision == 0 {
		return fields, nil
	}
	config, err := s.GetClusterConfig(ctx)
	if err != nil {
		return nil, errors.WithMessage(err, "ask for the cluster's configuration")
	}
	if config == nil || !settingscopy.Wanted(config.XXX_unrecognized) {
		return fields, nil
	}
	return settingscopy.Append(fields, c), nil
}

const settingsHead = "flotilla settings, format 1\nrevision %d\n"

// encodeSettings returns the file that FORMAT.md describes.
func encodeSettings(c settingscopy.Copy) []byte {
	text := fmt.Appendf(nil, settingsHead+"%s\n", c.Revision, c.Body)
	return fmt.Appendf(text, "crc32c %08x\n", crc32.Checksum(text, castagnoli))
}

func decodeSettings(text []byte) (c settingscopy.Copy, err error) {
	if _, err := fmt.Fscanf(bytes.NewReader(text), settingsHead, &c.Revision); err == nil {
		head, tail := len(fmt.Sprintf(settingsHead, c.Revision)), len("\ncrc32c 00000000\n")
		if head+tail < len(text) {
			c.Body = text[head : len(text)-tail]
		}
	}
	if !bytes.Equal(encodeSettings(c), text) {
		return settingscopy.Copy{}, errors.New("it is damaged, or of another release")
	}
	return c, nil
}
