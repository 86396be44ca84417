// Package access holds the commands for users, rights and revoked certificates.
//
// The scheduler checks every change. The commands read certificates, ask before they turn rights on
// or off, and name the processes that have not confirmed a change.
package access
