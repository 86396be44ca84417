package lineedit

import "golang.org/x/sys/windows"

// processOutput makes the console interpret escape sequences.
func processOutput() (restore func(), err error) {
	var mode uint32
	if err := windows.GetConsoleMode(windows.Stderr, &mode); err != nil {
		return nil, err
	}
	restore = func() { _ = windows.SetConsoleMode(windows.Stderr, mode) } // fails only if the console has closed
	return restore, windows.SetConsoleMode(windows.Stderr, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
}
