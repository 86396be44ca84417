package main

import (
	"github.com/spf13/cobra"
)

func (a *app) operatorCancel(f *regionFlags) *cobra.Command {
	c := a.operatorVerb(f, "cancel REGION", "End a region's operator; what was asked of its store already may still happen", true)
	c.Aliases = []string{"remove"} // pd-ctl's word
	return c
}
