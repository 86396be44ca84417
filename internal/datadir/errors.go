package datadir

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// Locked means that another process uses the directory.
type Locked struct {
	Dir string
	PID string // of that process; empty if unknown
}

func (e *Locked) Error() string {
	holder := "another process"
	if e.PID != "" {
		holder = "process " + e.PID
	}
	return fmt.Sprintf("data directory %s: in use by %s", e.Dir, holder)
}

// Code returns "already_in_use".
func (e *Locked) Code() string { return errcode.AlreadyInUse }

// Advice returns what the operator can try.
func (e *Locked) Advice() string { return "stop that process, or choose another --data-dir" }

// Newer means that a newer release wrote the directory.
type Newer struct {
	Dir    string
	Format int // of the directory
	Known  int // the newest format of this release
}

func (e *Newer) Error() string {
	return fmt.Sprintf("data directory %s: format %d is newer than %d, the newest this release knows", e.Dir, e.Format, e.Known)
}

// Code returns "wrong_data_dir".
func (e *Newer) Code() string { return errcode.WrongDataDir }

// Advice returns what the operator can try.
func (e *Newer) Advice() string { return "run the newer release" }

// Damaged means that the directory belongs to the role, but a file is corrupt or missing.
type Damaged struct {
	Role      Role
	Dir, What string
}

func (e *Damaged) Error() string {
	return fmt.Sprintf("data directory %s: damaged: %s", e.Dir, e.What)
}

// Code returns "data_damaged".
func (e *Damaged) Code() string { return errcode.DataDamaged }

// Advice returns what the operator can try.
func (e *Damaged) Advice() string {
	if e.Role == Scheduler {
		return "keep the directory as it is, and restore the disk, or take the cluster over with --recover-cluster-id and an empty --data-dir; " +
			"if other members serve, flotilla member remove this one instead, and let it join again"
	}
	return "keep the directory as it is, restore the disk, or start a new store in an empty one"
}

// Foreign means that the directory does not belong to the role.
type Foreign struct {
	Role      Role
	Dir, What string
}

func (e *Foreign) Error() string {
	return fmt.Sprintf("data directory %s: not a %s's: %s", e.Dir, e.Role, e.What)
}

// Code returns "wrong_data_dir".
func (e *Foreign) Code() string { return errcode.WrongDataDir }

// Advice returns what the operator can try.
func (e *Foreign) Advice() string {
	return "an empty --data-dir, or the directory of a single " + string(e.Role)
}

// Damagedf returns a *Damaged for d.
func (d *Dir) Damagedf(format string, args ...any) error {
	return &Damaged{d.role, d.path, fmt.Sprintf(format, args...)}
}

// Foreignf returns a *Foreign for d.
func (d *Dir) Foreignf(format string, args ...any) error {
	return &Foreign{d.role, d.path, fmt.Sprintf(format, args...)}
}
