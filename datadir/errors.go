package datadir

import "fmt"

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

// Newer means that a newer release wrote the directory.
type Newer struct {
	Dir    string
	Format int // of the directory
	Known  int // the newest format of this release
}

func (e *Newer) Error() string {
	return fmt.Sprintf("data directory %s: format %d is newer than %d, the newest this release knows", e.Dir, e.Format, e.Known)
}

// Damaged means that the directory belongs to the role, but a file is corrupt or missing.
type Damaged struct {
	Role      Role
	Dir, What string
}

func (e *Damaged) Error() string {
	return fmt.Sprintf("data directory %s: damaged: %s", e.Dir, e.What)
}

// Foreign means that the directory does not belong to the role.
type Foreign struct {
	Role      Role
	Dir, What string
}

func (e *Foreign) Error() string {
	return fmt.Sprintf("data directory %s: not a %s's: %s", e.Dir, e.Role, e.What)
}

// Damagedf returns a *Damaged for d.
func (d *Dir) Damagedf(format string, args ...any) error {
	return &Damaged{d.role, d.path, fmt.Sprintf(format, args...)}
}

// Foreignf returns a *Foreign for d.
func (d *Dir) Foreignf(format string, args ...any) error {
	return &Foreign{d.role, d.path, fmt.Sprintf(format, args...)}
}
