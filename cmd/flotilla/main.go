package main

import "github.com/flotillakv/flotilla/cmd/flotilla/cli"

// version is set by make packages, and by make build if the commit has a tag.
var version string

func main() { cli.Main(cli.Options{Version: version}) }
