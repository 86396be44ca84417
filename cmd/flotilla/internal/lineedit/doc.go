// Package lineedit reads lines from the terminal, with editing, history and completion.
//
// The library go-readline-ny edits and draws a line (library.go). This package supplies its keys
// (keyboard.go), so that pasted text is never taken for keys and a signal can end a read. The terminal
// stays in raw mode while a command runs (terminal.go). Ctrl-C therefore arrives after everything that
// was typed before it, and cancels exactly that.
package lineedit
