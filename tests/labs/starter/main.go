package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
)

func main() {
	source := flag.String("source", ".", "the root of Flotilla's source")
	solution := flag.String("solution", "", "fill all gaps (reference or solutions), or those of some parts (such as 9a,9b)")
	flag.Parse()
	if flag.NArg() != 1 || flag.Arg(0) == "" {
		fmt.Fprintln(os.Stderr, "starter: name a new directory for the module, as in: make starter DIR=../my-course")
		os.Exit(2)
	}
	dir := flag.Arg(0)
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(dir, "~/") { // some shells do not expand DIR=~/course
		dir = home + dir[1:]
	}
	if err := generate(*source, dir, *solution); err != nil {
		fmt.Fprintln(os.Stderr, "starter:", err)
		os.Exit(1)
	}
	fmt.Printf("The course is in %s. Begin with its README.md.\n", dir)
}
