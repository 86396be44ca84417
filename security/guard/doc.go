// Package guard decides who may use a server's ports, by the names in a [security.TLS].
//
//   - [Policy] authorizes RPCs. It rejects a method that it does not list.
//   - [HTTP] authorizes HTTP: every request but GET and HEAD needs an administrator.
//   - [Origin] keeps web pages out of HTTP ports.
//   - [CheckBinding] refuses a plaintext port on a public address, unless insecure is set.
//
// The package does not know which RPCs exist: each server writes its own table.
package guard
