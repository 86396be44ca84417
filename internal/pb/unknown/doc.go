// Package unknown reads the fields of kvproto's messages that its generated code does not know
// and keeps unread: fields of our own, which other programs ignore, and those of newer protocol
// files.
package unknown
