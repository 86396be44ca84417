package process

import (
	"github.com/pkg/errors"
	"golang.org/x/sys/unix"
)

// untilStopped waits until the kernel has stopped every thread of the process, or it
// has ended. The state stays for a later Wait.
func (p *Process) untilStopped() error {
	for {
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		if err != unix.EINTR {
			return errors.Wrap(err, "wait until the process stands still")
		}
	}
}
