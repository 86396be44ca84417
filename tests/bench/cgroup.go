package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// cgroups creates cgroups that limit memory, including the page cache. All are below the cgroup of
// this process. Linux only.
type cgroups struct {
	parent  string
	unified bool           // version 2
	undo    []func() error // what close does, in reverse order
}

// openCgroups finds the cgroup of this process, and prepares it for children with limits.
func openCgroups() (*cgroups, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	c, err := findCgroup("/sys/fs/cgroup", string(membership))
	if err != nil {
		return nil, err
	}

	if c.unified {
		err = c.delegateMemory()
	}
	if err == nil {
		_, err = c.create("probe") // fails without the permission
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// findCgroup prefers version 1, because a system with both versions has its controllers there.
func findCgroup(root, membership string) (*cgroups, error) {
	var unified *cgroups
	for line := range strings.Lines(membership) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")

		if slices.Contains(strings.Split(controllers, ","), "memory") {
			return &cgroups{parent: filepath.Join(root, "memory", path)}, nil
		}
		if controllers == "" && path != "" {
			unified = &cgroups{parent: filepath.Join(root, path), unified: true}
		}
	}

	if unified == nil {
		return nil, errors.New("this process has no cgroup for memory")
	}
	return unified, nil
}

// delegateMemory enables the memory controller for children. Version 2 permits that only in the
// root, or in a cgroup without processes, so this process moves into a child until close.
func (c *cgroups) delegateMemory() error {
	const control = "cgroup.subtree_control"
	enabled, err := os.ReadFile(filepath.Join(c.parent, control))
	if err != nil || slices.Contains(strings.Fields(string(enabled)), "memory") {
		return err
	}

	own, err := c.create("load")
	if err != nil {
		return err
	}
	if err := setCgroup(own, "cgroup.procs", os.Getpid()); err != nil {
		return err
	}
	c.undo = append(c.undo, func() error { return setCgroup(c.parent, "cgroup.procs", os.Getpid()) })

	if err := setCgroup(c.parent, control, "+memory"); err != nil {
		return fmt.Errorf("%w; build this command, and start it alone with `systemd-run --scope -p Delegate=yes`", err)
	}
	c.undo = append(c.undo, func() error { return setCgroup(c.parent, control, "-memory") })
	return nil
}

func (c *cgroups) create(name string) (dir string, _ error) {
	dir = filepath.Join(c.parent, fmt.Sprintf("flotilla-bench-%d-%s", os.Getpid(), name))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	c.undo = append(c.undo, func() error { return os.Remove(dir) })
	return dir, nil
}

// limitHosts creates a cgroup for each of three hosts, with so many bytes of memory and no swap.
func (c *cgroups) limitHosts(name string, bytes int64) (dirs [3]string, err error) {
	memoryFile, swapFile, swap := "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", bytes
	if c.unified {
		memoryFile, swapFile, swap = "memory.max", "memory.swap.max", 0
	}

	for i := range dirs {
		if dirs[i], err = c.create(fmt.Sprint(name, "-", i+1)); err != nil {
			return dirs, err
		}
		if err := setCgroup(dirs[i], memoryFile, bytes); err != nil {
			return dirs, err
		}

		// A kernel that does not account for swap lacks this file.
		if err := setCgroup(dirs[i], swapFile, swap); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return dirs, err
		}
	}
	return dirs, nil
}

// close removes the cgroups, whose processes must have ended.
func (c *cgroups) close() (err error) {
	for _, undo := range slices.Backward(c.undo) {
		err = errors.Join(err, undo())
	}
	return err
}

func setCgroup(dir, name string, value any) error {
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(file, value)
	return errors.Join(err, file.Close())
}
