//go:build unix

package command

import (
	"os"

	"golang.org/x/sys/unix"
)

// CheckPipe has the effect of a write if the output is a pipe whose reader has ended, and none
// otherwise. A command that has nothing to print would not notice that, and its shell would wait.
func (con *Console) CheckPipe() error {
	file, ok := con.stdout.(*os.File)
	if !ok {
		return nil
	}
	polled := []unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLOUT}}
	if n, _ := unix.Poll(polled, 0); n <= 0 || polled[0].Revents&(unix.POLLERR|unix.POLLHUP) == 0 {
		return nil
	}
	_, err := file.WriteString("\n") // on standard output, this raises SIGPIPE
	return err
}
