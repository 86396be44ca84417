package doctor

import "golang.org/x/sys/unix"

// clockSynchronized asks the kernel whether a time service keeps the clock correct.
func clockSynchronized() (bool, error) {
	state, err := unix.Adjtimex(new(unix.Timex)) // without modes, it only reads
	return state != unix.TIME_ERROR, err
}

func isInMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && (uint32(fs.Type) == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC)
}
