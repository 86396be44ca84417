package main

import (
	"github.com/spf13/cobra"
)

func (a *app) regionMerge(f *regionFlags) *cobra.Command {
	return a.regionVerb(f, &operatorFlags{}, "merge SOURCE TARGET", "Make a region a part of its neighbour TARGET", "merge-region")
}
