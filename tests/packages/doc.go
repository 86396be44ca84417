// Package packages tests the ways to install Flotilla, and what its servers tell systemd.
//
// Without flags it runs the tests that need only Go. make campaign NAME=packages-test checks the
// files in bin/packages: it builds them again, and lets dpkg and rpm install them in temporary
// roots. make campaign NAME=go-install-test installs the checkout through git. No test changes the
// machine's own users or services, and none starts systemd.
package packages
