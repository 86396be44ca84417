// Package access holds the commands for users, rights and revoked certificates.
package access
