// Package accessadmin holds the types and the client of the scheduler's routes for users, rights and
// revoked certificates. All of them need an administrator.
package accessadmin
