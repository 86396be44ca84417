// Command packages is make packages. It writes an archive for each platform, a deb and an rpm for
// each Linux platform, and their checksums, to bin/packages.
//
// The result depends only on the source, its commit and tag, and the version of Go. No time, mode
// or owner comes from the machine. The command is a module of its own, so that programs that
// import Flotilla do not depend on nfpm.
package main
