// Package manpage writes a man page for each command, for make packages.
//
// It does not use cobra's generator, which reads help texts as Markdown. Ours are plain text, in
// which backslashes, asterisks and angle brackets must stay as they are.
package manpage
