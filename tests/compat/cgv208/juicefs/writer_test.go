package juicefs

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

const (
	directories = 32 // their inodes are 1 to 32
	names       = 4  // of files in a directory: few, so that writers meet
	inodeBatch  = 16 // inodes that a writer takes from the counter at once

	inodePrefix = "volume\xfdA"
	nextInode   = "volume\xfdCnextInode"
	totalFiles  = "volume\xfdCtotalFiles"
)

func inodeKey(inode uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(inodePrefix), inode))
}

// attribute is the key of a directory's number of entries, or of a file's directory.
func attribute(inode uint64) string { return inodeKey(inode) + "I" }

// entries is the prefix of a directory's names. Each holds the inode of its file.
func entries(directory uint64) string { return inodeKey(directory) + "D" }

// writer changes files, and remembers what the cluster has acknowledged.
type writer struct {
	*mount
	rand    *rand.Rand
	session string // a key that counts this writer's changes

	free             []uint64 // inodes
	created, removed []uint64
	renamed          int
	changes          uint64
	reported         int // its share of totalFiles
}

func (w *writer) work(ctx context.Context, steps int) error {
	operations := []func(context.Context) error{w.create, w.create, w.rename, w.rename, w.unlink, w.list}
	for step := 1; step <= steps; step++ {
		if err := operations[w.rand.IntN(len(operations))](ctx); err != nil {
			return err
		}
		if step%30 == 0 || step == steps {
			share := len(w.created) - len(w.removed)
			if _, err := w.add(ctx, totalFiles, share-w.reported); err != nil {
				return err
			}
			w.reported = share
		}
	}
	return nil
}

func (w *writer) anyEntry() (directory uint64, key string) {
	directory = 1 + w.rand.Uint64N(directories)
	return directory, fmt.Sprint(entries(directory), "file", w.rand.IntN(names))
}

// change runs a transaction whose body reports whether it has written. The session key is
// the last key, so the client commits it in the background. A read at the largest timestamp
// must still see it at once.
func (w *writer) change(ctx context.Context, directory uint64, body func(*tx) bool) (changed bool, err error) {
	err = w.update(ctx, directory, func(t *tx) {
		if changed = body(t); changed {
			t.set(w.session, w.changes+1)
		}
	})
	if err != nil {
		return false, err
	}
	if changed {
		w.changes++
	}
	seen, err := w.newest(ctx, w.session)
	if err == nil && seen != w.changes {
		err = fmt.Errorf("the newest value counts %d changes, but %d were acknowledged", seen, w.changes)
	}
	return changed, err
}

func (w *writer) create(ctx context.Context) error {
	if len(w.free) == 0 {
		last, err := w.add(ctx, nextInode, inodeBatch)
		if err != nil {
			return err
		}
		for i := range uint64(inodeBatch) {
			w.free = append(w.free, directories+last-i)
		}
	}
	directory, entry := w.anyEntry()
	created, err := w.change(ctx, directory, func(t *tx) bool {
		size, existing := t.getBoth(attribute(directory), entry)
		if existing != 0 {
			return false
		}
		t.set(entry, w.free[0])
		t.set(attribute(w.free[0]), directory)
		t.set(attribute(directory), size+1)
		return true
	})
	if created {
		w.created, w.free = append(w.created, w.free[0]), w.free[1:]
	}
	return err
}

// remove deletes a file and its entry.
func remove(t *tx, directory uint64, entry string, inode uint64) {
	t.delete(entry)
	t.delete(attribute(inode))
	t.add(attribute(directory), -1)
}

func (w *writer) unlink(ctx context.Context) error {
	directory, entry := w.anyEntry()
	inode, err := w.newest(ctx, entry) // the kernel looks a name up first
	if err != nil || inode == 0 {
		return err
	}
	removed, err := w.change(ctx, directory, func(t *tx) bool {
		if inode = t.get(entry); inode != 0 {
			remove(t, directory, entry, inode)
		}
		return inode != 0
	})
	if removed {
		w.removed = append(w.removed, inode)
	}
	return err
}

// rename moves a file, and replaces the file that has the new name.
func (w *writer) rename(ctx context.Context) error {
	from, source := w.anyEntry()
	to, target := w.anyEntry()
	var inode, replaced uint64
	moved, err := w.change(ctx, from, func(t *tx) bool {
		if inode, replaced = t.getBoth(source, target); inode == 0 || source == target {
			return false
		}
		if replaced != 0 {
			remove(t, to, target, replaced)
		}
		remove(t, from, source, inode)
		t.set(target, inode)
		t.set(attribute(inode), to)
		t.add(attribute(to), 1)
		return true
	})
	if moved {
		if w.renamed++; replaced != 0 {
			w.removed = append(w.removed, replaced)
		}
	}
	return err
}

// list reads a directory, whose entries must agree with its attribute.
func (w *writer) list(ctx context.Context) error {
	directory, _ := w.anyEntry()
	return w.once(ctx, func(t *tx) {
		if files, size := t.scan(entries(directory)), t.get(attribute(directory)); t.err == nil && uint64(len(files)) != size {
			t.err = fmt.Errorf("directory %d has %d entries, but its attribute counts %d", directory, len(files), size)
		}
	})
}
