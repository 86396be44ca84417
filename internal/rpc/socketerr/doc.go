// Package socketerr has the errors of sockets as this system returns them, for errors.Is.
//
// On Windows, package syscall defines EADDRINUSE and its like too, but with invented numbers that no
// call returns. tests/layout therefore keeps the product from using those.
package socketerr
