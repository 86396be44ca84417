// Package dnstest provides a name server for tests, which can be silent, slow or broken.
package dnstest
