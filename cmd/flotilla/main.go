package main

import (
	"os"
)

// version is set by make build. If it is empty, releaseOf supplies the version.
var version string

func main() {
	// Package network ignores proxies. The scheduler's etcd has no such setting, and would reach the
	// other members through the proxy.
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		_ = os.Unsetenv(name) // cannot fail for these names
	}
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}
