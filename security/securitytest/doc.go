// Package securitytest makes certificates for tests.
//
// An Authority signs; Write puts a certificate with its key and the authority into
// a directory and returns the configuration that names the files. Nothing here is
// fit for anything but tests: keys lie in plain files, and names are not checked.
package securitytest
