//go:build unix

package lineedit

import "golang.org/x/sys/unix"

// processOutput lets a newline return to the first column in raw mode too. Restoring the input
// undoes that.
func processOutput() (restore func(), err error) {
	mode, err := unix.IoctlGetTermios(unix.Stdin, getTermios)
	if err != nil {
		return nil, err
	}
	mode.Oflag |= unix.OPOST
	return func() {}, unix.IoctlSetTermios(unix.Stdin, setTermios, mode)
}
