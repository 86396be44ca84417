package snap

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

const category = vfs.DiskWriteCategory("snapshot")

type fileKind string

const (
	builtFile    fileKind = "built"
	receivedFile fileKind = "received"
)

// fileID is the parsed name of a file. The number is never used twice in a process, so
// that a new file does not replace one that is still being read.
type fileID struct {
	kind   fileKind
	key    Key
	number uint64
}

const (
	nameFormat = "%s-%d-%d-%d-%d.snap"
	tempSuffix = ".tmp"
)

func (id fileID) name() string {
	return fmt.Sprintf(nameFormat, id.kind, id.key.Region, id.key.Term, id.key.Index, id.number)
}

// parseName reads the name of a file. A temporary one has no kind.
func parseName(name string) (id fileID, ok bool) {
	whole := strings.TrimSuffix(name, tempSuffix)
	var kind string
	scan := strings.NewReplacer("-", " ", ".", " ").Replace(whole)
	if n, _ := fmt.Sscanf(scan, "%s %d %d %d %d", &kind, &id.key.Region, &id.key.Term, &id.key.Index, &id.number); n != 5 {
		return id, false
	}
	id.kind = fileKind(kind)
	if (id.kind != builtFile && id.kind != receivedFile) || id.name() != whole {
		return id, false
	}
	if whole != name {
		id.kind = ""
	}
	return id, true
}

// newName returns the name for a new file. REQUIRES: m.mu.
func (m *Manager) newName(kind fileKind, key Key) string {
	m.lastFile++
	return fileID{kind, key, m.lastFile}.name()
}

// file is a complete file. Its fields are guarded by Manager.mu; header, manifest
// and name do not change.
type file struct {
	name      string
	kind      fileKind
	header    Header
	manifest  Manifest
	made      time.Time
	users     int
	idleSince time.Time // since users fell to 0
	discarded bool      // it is no longer listed and goes with its last user
}

// Handle is a reference to a file. The file stays until all its handles are released.
type Handle struct {
	m        *Manager
	f        *file
	released atomic.Bool
}

// Header returns the snapshot's header.
func (h *Handle) Header() Header { return h.f.header }

// Manifest describes the file.
func (h *Handle) Manifest() Manifest { return h.f.manifest }

// Verify reads the whole file and checks every byte of it.
func (h *Handle) Verify(ctx context.Context) error {
	_, err := h.m.verify(h.f.name, h.f.manifest, ctx.Done(), nil)
	return cmp.Or(context.Cause(ctx), err)
}

// Release drops the reference. Further calls do nothing.
func (h *Handle) Release() {
	if h.released.Swap(true) {
		return
	}
	m := h.m
	m.mu.Lock()
	defer m.mu.Unlock()
	f := h.f
	if f.users--; f.users > 0 {
		return
	}
	f.idleSince = m.env.Now()
	switch {
	case m.closed: // the next Open keeps or removes it
	case f.discarded:
		m.garbage = append(m.garbage, f.name)
	case f.kind == receivedFile:
		m.discard(f) // received files are not reused
	default:
		m.dropOlder(f.header.Region)
	}
}

// use makes a handle. REQUIRES: m.mu.
func (m *Manager) use(f *file) *Handle {
	f.users++
	return &Handle{m: m, f: f}
}

// Find returns a built snapshot of a region at or after index, or nil, so that another
// follower can reuse it. building reports whether a build is running.
func (m *Manager) Find(region, index uint64) (h *Handle, building bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, building = m.building[region]
	files := m.built[region]
	if n := len(files); n > 0 && files[n-1].header.Index >= index && !m.closed {
		return m.use(files[n-1]), building
	}
	return nil, building
}

// Received returns a received snapshot that Open found or that is in use. An install
// calls it to resume after a restart.
func (m *Manager) Received(key Key) (*Handle, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.received[key.Region]
	if f == nil || f.header.Key != key || m.closed {
		return nil, false
	}
	return m.use(f), true
}

// addBuilt lists a new file. REQUIRES: m.mu.
func (m *Manager) addBuilt(f *file) *Handle {
	files := append(m.built[f.header.Region], f)
	slices.SortStableFunc(files, func(a, b *file) int { return cmp.Compare(a.header.Index, b.header.Index) })
	m.built[f.header.Region] = files
	h := m.use(f)
	m.dropOlder(f.header.Region)
	return h
}

// dropOlder removes unused files of a region that has a newer one. REQUIRES: m.mu.
func (m *Manager) dropOlder(region uint64) {
	files := slices.Clone(m.built[region])
	for i, f := range files {
		if f.users == 0 && i < len(files)-1 {
			m.discard(f)
		}
	}
}

// discard takes a file off the lists; it becomes garbage now or with its last user.
// REQUIRES: m.mu.
func (m *Manager) discard(f *file) {
	region := f.header.Region
	if f.kind == builtFile {
		m.built[region] = slices.DeleteFunc(m.built[region], func(o *file) bool { return o == f })
		if len(m.built[region]) == 0 {
			delete(m.built, region)
		}
	} else if m.received[region] == f {
		delete(m.received, region)
	}
	if f.users == 0 && !f.discarded {
		m.garbage = append(m.garbage, f.name)
	}
	f.discarded = true
}

// ReceivedFiles returns the keys of the complete received files in dir. It reads names only.
func ReceivedFiles(fs vfs.FS, dir string) ([]Key, error) {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	var keys []Key
	for _, name := range names {
		if id, ok := parseName(name); ok && id.kind == receivedFile {
			keys = append(keys, id.key)
		}
	}
	return keys, errors.Wrapf(err, "list snapshot directory %s", dir)
}
