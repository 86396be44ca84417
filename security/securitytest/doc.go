// Package securitytest makes certificates for tests.
//
// An Authority signs; Write puts a certificate with its key and the authority into
// a directory and returns the configuration that names the files. Package authority
// does the work; this one adds times and names that no user should ask for.
package securitytest
